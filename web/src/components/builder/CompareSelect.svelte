<script lang="ts">
  import type { Query } from '../../query/model'
  import SelectField from '../SelectField.svelte'

  const { query, onchange }: { query: Query; onchange: () => void } = $props()
  const none = 'none'
  const options = [
    { value: none, label: 'No comparison' },
    { value: 'compare', label: 'Previous period' },
    { value: 'compare yesterday', label: 'A day earlier' },
    { value: 'compare last week', label: 'A week earlier' },
    { value: 'compare last month', label: 'A month earlier' },
    { value: 'compare last quarter', label: 'A quarter earlier' },
    { value: 'compare last year', label: 'A year earlier' },
    { value: 'compare match weekday', label: 'Previous period, same weekdays' },
    { value: 'compare last year match weekday', label: 'A year earlier, same weekdays' },
  ]
</script>

<SelectField
  label="Compare to"
  value={query.compare || none}
  {options}
  onchange={(value) => {
    query.compare = value === none ? '' : value
    onchange()
  }}
/>
