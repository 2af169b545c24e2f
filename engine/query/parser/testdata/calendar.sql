-- Writes calendar.csv with PostgreSQL's own date arithmetic:
--
--     psql --csv --quiet --tuples-only --file calendar.sql >calendar.csv
--
-- A row has a query, then a period, its counterpart and its rolling window of 7 days, each as two Unix times.
set timezone = 'UTC';

with ranges (unit, first, until, clause, shift) as (values
    ('day', '2025-02-20', '2025-04-10', 'compare last year', '1 year'),
    ('day', '2024-02-25', '2024-03-05', 'compare last year', '1 year'),
    ('day', '2025-02-25', '2025-03-05', 'compare from 2024-02-25 to 2024-03-05', '1 year'),
    ('day', '2025-02-25', '2025-03-12', 'compare last year match weekday', '364 days'),
    ('day', '2026-03-25', '2026-04-08', 'compare last month', '1 month'),
    ('day', '2026-04-01', '2026-05-01', 'compare', '1 month'),
    ('day', '2026-09-03', '2026-09-13', 'compare', '10 days'),
    ('day', '2026-10-24', '2026-11-03', 'compare match weekday', '14 days'),
    ('day', '2026-09-10', '2026-09-16', 'compare last week', '7 days'),
    ('week', '2025-02-05', '2025-04-16', 'compare last year', '1 year'),
    ('week', '2024-02-05', '2024-03-20', 'compare last year', '1 year'),
    ('week', '2026-10-01', '2026-11-12', 'compare', '42 days'),
    ('month', '2026-07-01', '2026-10-01', 'compare', '3 months'),
    ('month', '2026-09-01', '2026-10-10', 'compare', '2 months'),
    ('month', '2026-01-15', '2026-05-15', 'compare', '4 months'),
    ('month', '2025-01-01', '2026-01-01', 'compare', '1 year'),
    ('month', '2026-03-01', '2026-06-01', 'compare last quarter', '3 months'),
    ('quarter', '2025-04-01', '2026-02-01', 'compare', '1 year'),
    ('year', '2024-01-01', '2026-01-01', 'compare', '2 years'),
    ('hour', '2026-03-29', '2026-03-30', 'compare last week', '7 days'),
    ('hour', '2026-03-30', '2026-03-31', 'compare', '1 day'),
    ('hour', '2026-10-25', '2026-10-26', 'compare last year', '1 year')
), cases as (
    select zone, unit, clause, first::timestamp, until::timestamp, shift::interval,
        (case unit when 'quarter' then '3 months' else '1 ' || unit end)::interval as step,
        format('trend count of any every %s from %s to %s %s tz "%s"', unit, first, until, clause, zone) as query
    from ranges, unnest(array['Europe/Berlin', 'America/Santiago', 'Australia/Lord_Howe']) as zone
    where unit <> 'hour' or zone = 'Europe/Berlin'
), periods as (
    select cases.*, p as clock, p at time zone zone as begins, (p + step) at time zone zone as ends
    from cases, generate_series(date_trunc(unit, first), until - interval '1 second', step) as p
    where unit <> 'hour'
    union all
    select cases.*, p at time zone zone, p, p + step
    from cases, generate_series(first at time zone zone, until at time zone zone - step, step) as p
    where unit = 'hour'
), earlier as (
    -- PostgreSQL moves a date that a month lacks to its last day.
    select *, (clock - shift + case when clock - shift + shift = clock then interval '0' else interval '1 day' end) at time zone zone as other_begins,
        case when unit in ('day', 'week') then (clock + step - interval '1 day' - shift + interval '1 day') at time zone zone
            when unit <> 'hour' then (clock + step - shift) at time zone zone
            when (clock - shift) at time zone zone at time zone zone = clock - shift then (clock - shift) at time zone zone + step
        end as other_ends
    from periods
), clipped as (
    select query, zone, begins, ends, least(ends, until at time zone zone) as window_ends,
        case unit when 'hour' then ends at time zone zone else least(clock + step, until) end as window_ends_on_clock,
        greatest(other_begins, (first - shift) at time zone zone) as other_begins,
        least(coalesce(other_ends, other_begins), (until - shift) at time zone zone) as other_ends
    from earlier
)
select query, extract(epoch from begins)::bigint, extract(epoch from ends)::bigint,
    case when other_begins < other_ends then extract(epoch from other_begins)::bigint end,
    case when other_begins < other_ends then extract(epoch from other_ends)::bigint end,
    extract(epoch from (window_ends_on_clock - interval '7 days') at time zone zone)::bigint, extract(epoch from window_ends)::bigint
from clipped
order by query collate "C", begins;
