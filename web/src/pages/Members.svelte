<script lang="ts">
  import Card from '../components/Card.svelte'
  import ErrorMessage from '../components/ErrorMessage.svelte'
  import FormDialog from '../components/FormDialog.svelte'
  import Menu from '../components/Menu.svelte'
  import { encode, get, send, store } from '../lib/api'
  import { dateTime, relativeTime, t } from '../lib/format'
  import { Loader } from '../lib/loader.svelte'
  import {
    invitationLink,
    memberRoles,
    roleLabel,
    type CustomRole,
    type Invitation,
    type LeftBehind,
    type Member,
    type MemberRole,
  } from '../lib/members'
  import { hashFor, navigate } from '../lib/router.svelte'
  import { adminOnly, copyText, isAdmin, loadSession, notify, shared } from '../lib/state.svelte'

  const list = new Loader<{
    members: Member[]
    invitations: Invitation[]
    roles: CustomRole[]
    left_behind: LeftBehind[]
  }>()
  const load = () => (isAdmin() ? list.run((signal) => get('api/members', signal)) : undefined)
  void load()

  // The first account closes a server that was open to everybody on this machine.
  const isFirst = $derived(shared.session?.required === false)

  let inviting = $state(false)
  let email = $state('')
  let role: MemberRole = $state('analyst')
  let link = $state.raw<{ for: string; url: string; ends: string }>()
  let changed = $state.raw<Member>() // whose role is being changed
  let removed = $state.raw<Member>()

  function openInvitation() {
    email = ''
    role = isFirst ? 'owner' : 'analyst'
    inviting = true
  }
  async function invite() {
    const made = await send<Invitation>('POST', 'api/invitations', { email, role })
    if (isFirst) {
      navigate('join', '', { token: made.token })
      return
    }
    // Who has an account in another project needs no link.
    if (made.token) link = { for: made.email, url: invitationLink(made.token), ends: made.ends }
    else notify(t(`${made.email} can now open this project`))
    await load()
  }
  async function run(action: () => Promise<unknown>) {
    try {
      await action()
    } catch (e) {
      notify((e as Error).message)
    }
    await load()
  }
  const reset = (member: Member, twoFactorOff: boolean) =>
    run(async () => {
      const made = await send<Invitation>('POST', `api/members/${encode(member.id)}/reset`, {
        two_factor_off: twoFactorOff,
      })
      link = { for: member.email, url: invitationLink(made.token!), ends: made.ends }
    })
  const change = (member: Member, body: { role?: MemberRole; disabled?: boolean; provider?: false }) =>
    send('PUT', 'api/members/' + encode(member.id), body)

  const actions = (member: Member) => [
    {
      label: 'Change role…',
      onclick: () => {
        role = member.role
        changed = member
      },
    },
    { label: 'New password…', onclick: () => reset(member, false) },
    ...(member.two_factor ? [{ label: 'New password without two-factor…', onclick: () => reset(member, true) }] : []),
    ...(member.provider
      ? [{ label: 'Release from single sign-on', onclick: () => run(() => change(member, { provider: false })) }]
      : []),
    member.disabled
      ? { label: 'Let sign in again', onclick: () => run(() => change(member, { disabled: false })) }
      : { label: 'Block', onclick: () => run(() => change(member, { disabled: true })) },
    { label: 'Remove…', onclick: () => (removed = member) },
  ]
  // Custom roles.
  let roleDialog = $state.raw<CustomRole>() // empty for a new one
  let roleName = $state('')
  let hidden = $state('') // a property on each line
  let minPersons = $state(0)
  let deletedRole = $state.raw<CustomRole>()
  const fieldName = (path: string): string => path.replace(/^properties\./, '')
  function editRole(of: CustomRole) {
    roleName = of.name
    hidden = of.hidden.map(fieldName).join('\n')
    minPersons = of.min_persons ?? 0
    roleDialog = of
  }
  async function saveRole() {
    const properties = hidden
      .split('\n')
      .map((line) => line.trim())
      .filter(Boolean)
    const role = { hidden: properties, min_persons: minPersons || 0 }
    await store('api/roles/' + encode(roleName.trim()), role, roleDialog?.name ? roleDialog : undefined)
    await load()
  }
  const roleActions = (of: CustomRole) => [
    { label: 'Edit…', onclick: () => editRole(of) },
    { label: 'Delete…', onclick: () => (deletedRole = of) },
  ]

  let revoked = $state.raw<LeftBehind>()
  const kindOf = ({ kind }: LeftBehind): string =>
    kind === 'public link' ? t('Public link') : t('Key') + ': ' + kind.split(' ')[0]
  const pathOf = ({ project, path }: LeftBehind): string => (project ? `p/${project}${path}` : path.slice(1))

  const nameOf = (member: Member): string => member.name || member.email
</script>

{#snippet sponsored(by: Member)}
  {@const accounts = list.value?.members.filter((other) => !other.disabled && other.sponsors?.includes(by.id)) ?? []}
  {#if accounts.length}
    <p>They may control these accounts through an invitation or a password reset. Check who uses them:</p>
    <p>{accounts.map((other) => other.email).join(', ')}</p>
  {/if}
{/snippet}

{#snippet roles()}
  <fieldset class="stack">
    <legend>Role</legend>
    {#each memberRoles as { value, label, about } (value)}
      <label class="row role">
        <input type="radio" name="role" {value} bind:group={role} />
        <span><b>{label}</b> <span class="soft">{about}</span></span>
      </label>
    {/each}
    {#each list.value?.roles ?? [] as custom (custom.name)}
      <label class="row role">
        <input type="radio" name="role" value={custom.name} bind:group={role} />
        <span><b>{custom.name}</b> <span class="soft">Sees numbers, but no single people or events.</span></span>
      </label>
    {/each}
  </fieldset>
{/snippet}

<div class="stack wide">
  <div class="row apart">
    <div>
      <h1>Members</h1>
      <p class="soft">The people who can sign in to this server, and what they can do.</p>
    </div>
    <button
      class="button main"
      disabled={!isAdmin()}
      title={isAdmin() ? undefined : adminOnly}
      onclick={openInvitation}
    >
      {isFirst ? 'Create your account' : 'Invite…'}
    </button>
  </div>
  {#if isFirst}
    <p class="note">
      Nobody needs to sign in yet, because only this computer can reach the server. With the first account, everybody
      needs an account or an API key, also your programs that send events.
    </p>
  {/if}
  {#if link}
    <div class="note stack" role="status">
      <p>Send this link to {link.for}. It works once, until {dateTime(link.ends)}.</p>
      <div class="row">
        <input class="mono grow" readonly value={link.url} aria-label="Link" />
        <button class="button" onclick={() => copyText(link!.url, t('Link'))}>Copy</button>
        <button class="button" onclick={() => (link = undefined)}>Done</button>
      </div>
      {#if /^(localhost|127\..*|\[::1\])$/.test(location.hostname)}
        <p class="small">
          For another computer, replace {location.host} by the address at which it reaches the server.
        </p>
      {/if}
    </div>
  {/if}
  {#if !isAdmin()}
    <p class="note">{adminOnly}.</p>
  {:else if !isFirst}
    {#if list.value?.left_behind.length}
      <Card title="Left by former admins" hint="These keys and public links still work. Revoke or replace them.">
        <ul class="plain stack">
          {#each list.value.left_behind as left (pathOf(left))}
            <li class="row apart">
              <span>
                <b>{left.name}</b>
                <span class="small soft">{[kindOf(left), left.project, left.by].filter(Boolean).join(' · ')}</span>
              </span>
              <button class="button small" onclick={() => (revoked = left)}>Revoke</button>
            </li>
          {/each}
        </ul>
      </Card>
    {/if}
    <section class="card" aria-label="Members">
      <ErrorMessage error={list.error} />
      <table>
        <thead>
          <tr>
            <th scope="col">Name</th><th scope="col">Role</th><th scope="col" class="detail">Two-factor</th>
            <th scope="col" class="detail">Last sign-in</th><th><span class="hide">Actions</span></th>
          </tr>
        </thead>
        <tbody>
          {#each list.value?.members ?? [] as member (member.id)}
            <tr>
              <td>
                <b>{nameOf(member)}</b>
                {#if member.name}<br /><span class="small soft">{member.email}</span>{/if}
              </td>
              <td>
                {roleLabel(member.role)}
                {#if member.disabled}<span class="tag bad">Blocked</span>{/if}
              </td>
              <td class="detail">{member.two_factor ? 'On' : 'Off'}</td>
              <td class="detail">{member.last_sign_in ? relativeTime(member.last_sign_in, Date.now()) : '–'}</td>
              <td class="end">
                {#if member.id === shared.session?.member}
                  <a href={hashFor('account')}>Your account</a>
                {:else}
                  <Menu label="Actions for {nameOf(member)}" text="⋯" items={actions(member)} />
                {/if}
              </td>
            </tr>
          {/each}
          {#each list.value?.invitations ?? [] as invitation (invitation.id)}
            <tr>
              <td>{invitation.email || 'First owner'}</td>
              <td>{roleLabel(invitation.role)}</td>
              <td colspan="2" class="detail"><span class="tag">Invited</span></td>
              <td class="end">
                <button
                  class="link"
                  onclick={() => run(() => send('DELETE', 'api/invitations/' + encode(invitation.id)))}
                >
                  Withdraw<span class="hide">: {invitation.email}</span>
                </button>
              </td>
            </tr>
          {/each}
        </tbody>
      </table>
    </section>
    <Card
      title="Custom roles"
      hint="For partners and agencies: they see dashboards and numbers, but neither people nor the properties that you hide."
    >
      {#snippet actions()}
        <button class="button small" onclick={() => editRole({ name: '', hidden: [], min_persons: 10 })}>
          New role
        </button>
      {/snippet}
      <ul class="plain stack">
        {#each list.value?.roles ?? [] as custom (custom.name)}
          <li class="row apart">
            <span>
              <b>{custom.name}</b>
              <span class="small soft">
                {custom.hidden.length ? t(`Does not see ${custom.hidden.map(fieldName).join(', ')}`) : ''}
                {custom.min_persons ? t(`Sees no groups of fewer than ${custom.min_persons} people`) : ''}
              </span>
            </span>
            <Menu label="Actions for {custom.name}" text="⋯" items={roleActions(custom)} />
          </li>
        {:else}<li class="soft">No custom roles.</li>
        {/each}
      </ul>
    </Card>
  {/if}
</div>

{#if roleDialog}
  <FormDialog
    title={roleDialog.name ? t(`Role ${roleDialog.name}`) : 'New role'}
    action="Save"
    onsubmit={saveRole}
    onclose={() => (roleDialog = undefined)}
  >
    {#if !roleDialog.name}
      <label class="label">Name<input bind:value={roleName} maxlength="100" required /></label>
    {/if}
    <label class="label">
      Hidden properties, one on each line
      <textarea class="mono" rows="5" bind:value={hidden} placeholder={'email\nuser.phone'}></textarea>
    </label>
    <label class="label">
      Hide groups of fewer people than
      <input type="number" min="0" max="1000000" step="1" bind:value={minPersons} />
    </label>
    <p class="small soft">
      Members with this role see dashboards and run queries. They cannot see, filter or break down by these properties,
      and see no single people or events. With 0, they see groups of any size.
    </p>
  </FormDialog>
{/if}
{#if deletedRole}
  {@const { name } = deletedRole}
  <FormDialog
    title="Delete the role {name}"
    action="Delete"
    onsubmit={async () => {
      await send('DELETE', 'api/roles/' + encode(name))
      await load()
    }}
    onclose={() => (deletedRole = undefined)}
  >
    <p>Nobody may have this role any more.</p>
  </FormDialog>
{/if}

{#if inviting}
  <FormDialog
    title={isFirst ? 'Create your account' : 'Invite a member'}
    action={isFirst ? 'Continue' : 'Create link'}
    onsubmit={invite}
    onclose={() => (inviting = false)}
  >
    <label class="label">
      Email
      <input type="email" bind:value={email} required />
    </label>
    {#if !isFirst}{@render roles()}{/if}
  </FormDialog>
{/if}
{#if changed}
  {@const member = changed}
  <FormDialog
    title="Role of {nameOf(member)}"
    action="Save"
    onsubmit={async () => {
      await change(member, { role })
      await load()
    }}
    onclose={() => (changed = undefined)}
  >
    {@render roles()}
    {#if role !== 'owner' && role !== 'admin'}{@render sponsored(member)}{/if}
  </FormDialog>
{/if}
{#if revoked}
  {@const left = revoked}
  <FormDialog
    title={left.name}
    action="Revoke"
    onsubmit={async () => {
      await send('DELETE', pathOf(left))
      await load()
    }}
    onclose={() => (revoked = undefined)}
  >
    <p>It stops working at once, for everybody who uses it.</p>
  </FormDialog>
{/if}
{#if removed}
  {@const member = removed}
  <FormDialog
    title="Remove {nameOf(member)}"
    action="Remove"
    onsubmit={async () => {
      await send('DELETE', 'api/members/' + encode(member.id))
      await load()
      await loadSession()
    }}
    onclose={() => (removed = undefined)}
  >
    <p>{nameOf(member)} can no longer sign in. Dashboards and saved queries stay.</p>
    {@render sponsored(member)}
  </FormDialog>
{/if}

<style>
  .end {
    text-align: end;
  }
  @media (max-width: 600px) {
    .detail {
      display: none;
    }
  }
  fieldset {
    border: 0;
    padding: 0;
    gap: 6px;
  }
  .role {
    flex-wrap: nowrap;
  }
  .role input {
    min-height: 0;
  }
</style>
