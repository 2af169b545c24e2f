import { count, t } from './format'

// AuditRecord is a record of the audit log: who did what.
export interface AuditRecord {
  seq: number
  index: number
  time: string
  action: string
  actor: { kind: string; id?: string; name?: string }
  address?: string
  object?: string
  title?: string
  user?: string
  new?: boolean
  changes?: string[]
  role?: string
  outcome: 'ok' | 'denied' | 'failed'
  error?: string
  count?: number
  since?: string
  node?: string
  hash: string
}

// Names are what people call the members and users in records, by their IDs there.
export interface Names {
  members: Record<string, string>
  users: Record<string, string>
}

// actorName says who did something.
export function actorName({ kind, id = '', name }: AuditRecord['actor'], { members }: Names): string {
  if (kind === 'person') return members[id] ?? t(`Former member ${id}`)
  if (name || id) return name || id
  if (kind === 'local') return 'Somebody on the server'
  if (kind === 'system') return 'The server'
  return 'Somebody without a valid key'
}

type Sentence = (who: string, what: string) => string

// The sentences of all actions. The server lists the actions in auditRules.
const sentences: Record<string, Sentence> = {
  'user.view': (who, what) => t(`${who} looked at the user ${what}`),
  'user.copy': (who, what) => t(`${who} downloaded all data of the user ${what}`),
  'privacy.request': (who) => t(`${who} recorded a privacy request`),
  'privacy.finish': (who) => t(`${who} finished a privacy request`),
  'user.view_consent': (who, what) => t(`${who} looked at the consent of the user ${what}`),
  'user.consent': (who, what) => t(`${who} changed the consent of the user ${what}`),
  'user.allow': (who, what) => t(`${who} allowed new events of the deleted user ${what}`),
  'user.delete': (who, what) => t(`${who} deleted the user ${what}`),
  'user.list': (who) => t(`${who} listed users`),
  'query.run_for_users': (who) => t(`${who} ran a query that shows single users or events`),
  'sql.run': (who) => t(`${who} ran SQL`),
  'event.export': (who) => t(`${who} exported events`),
  'event.watch': (who) => t(`${who} watched events as they arrived`),
  'trait.delete': (who) => t(`${who} deleted traits of all users`),
  'dead_letter.view': (who) => t(`${who} looked at dead letters`),
  'dead_letter.delete': (who) => t(`${who} deleted dead letters`),
  'dead_letter.replay': (who) => t(`${who} replayed dead letters`),
  'user.delete_events': (who, what) => t(`${who} deleted the events of the user ${what}`),
  'user.anonymise': (who, what) => t(`${who} anonymised the user ${what}`),
  'user.unlink': (who, what) => t(`${who} separated devices from the user ${what}`),
  'event.delete': (who) => t(`${who} deleted events`),
  'property.delete': (who) => t(`${who} deleted properties of events`),
  'deletion.export': (who) => t(`${who} exported the journal of deletions`),
  'deletion.create': (who) => t(`${who} asked for a deletion`),
  'change.preview': (who) => t(`${who} looked at what a change would do`),
  'retention.save': (who) => t(`${who} changed how long events are kept`),
  'engine.save': (who) => t(`${who} changed which engine answers queries`),
  'export.create': (who) => t(`${who} started an export to the archive`),
  'export.cancel': (who) => t(`${who} canceled an export to the archive`),
  'export.delete': (who, what) => t(`${who} deleted the export ${what}`),
  'import.create': (who) => t(`${who} prepared an import`),
  'import.sample': (who) => t(`${who} loaded sample events`),
  'import.upload': (who) => t(`${who} uploaded a file for an import`),
  'import.preview': (who) => t(`${who} looked at the preview of an import`),
  'import.start': (who) => t(`${who} started an import`),
  'import.cancel': (who) => t(`${who} canceled an import`),
  'import.view_rejects': (who) => t(`${who} downloaded the rejected records of an import`),
  'import.delete': (who) => t(`${who} removed an import from the list`),
  'policy.save': (who) => t(`${who} changed the policy for personal data and unknown events`),
  'schema.save': (who, what) => t(`${who} changed the schema of the event ${what}`),
  'schema.delete': (who, what) => t(`${who} deleted the schema of the event ${what}`),
  'query.save': (who, what) => t(`${who} saved the query ${what}`),
  'query.delete': (who, what) => t(`${who} deleted the saved query ${what}`),
  'dashboard.create': (who, what) => t(`${who} created the dashboard ${what}`),
  'dashboard.save': (who, what) => t(`${who} changed the dashboard ${what}`),
  'dashboard.delete': (who, what) => t(`${who} deleted the dashboard ${what}`),
  'dashboard.share': (who, what) => t(`${who} created a public link to the dashboard ${what}`),
  'dashboard.unshare': (who, what) => t(`${who} removed the public link to the dashboard ${what}`),
  'dashboard.comment': (who, what) => t(`${who} commented on the dashboard ${what}`),
  'dashboard.delete_comment': (who, what) => t(`${who} deleted a comment on the dashboard ${what}`),
  'annotation.create': (who) => t(`${who} added an annotation`),
  'annotation.save': (who) => t(`${who} changed an annotation`),
  'annotation.delete': (who) => t(`${who} deleted an annotation`),
  'topic.save': (who, what) => t(`${who} changed the Kafka topic ${what}`),
  'topic.delete': (who, what) => t(`${who} deleted the Kafka topic ${what}`),
  'user.view_profile': (who) => t(`${who} read profiles of users`),
  'feature.save': (who, what) => t(`${who} changed the user feature ${what}`),
  'feature.delete': (who, what) => t(`${who} deleted the user feature ${what}`),
  'feature.preview': (who) => t(`${who} looked at values of users`),
  'training_set.export': (who) => t(`${who} exported a training set`),
  'flag.save': (who, what) => t(`${who} changed the flag ${what}`),
  'flag.undo': (who, what) => t(`${who} undid a change of the flag ${what}`),
  'flag.delete': (who, what) => t(`${who} deleted the flag ${what}`),
  'flag.check': (who, what) => t(`${who} looked up which variant of ${what} a user has`),
  'alert.create': (who, what) => t(`${who} created the alert ${what}`),
  'alert.save': (who, what) => t(`${who} changed the alert ${what}`),
  'alert.delete': (who, what) => t(`${who} deleted the alert ${what}`),
  'channel.test': (who, what) => t(`${who} sent a test message to the channel ${what}`),
  'channel.save': (who, what) => t(`${who} saved the channel ${what}`),
  'channel.delete': (who, what) => t(`${who} deleted the channel ${what}`),
  'metric.save': (who, what) => t(`${who} saved the metric ${what}`),
  'metric.delete': (who, what) => t(`${who} deleted the metric ${what}`),
  'destination.test': (who, what) => t(`${who} sent a test event to the destination ${what}`),
  'destination.replay': (who, what) => t(`${who} sent earlier events to the destination ${what} again`),
  'destination.save': (who, what) => t(`${who} saved the destination ${what}`),
  'destination.delete': (who, what) => t(`${who} deleted the destination ${what}`),
  'report.send': (who, what) => t(`${who} sent the report ${what}`),
  'report.save': (who, what) => t(`${who} saved the report ${what}`),
  'report.delete': (who, what) => t(`${who} deleted the report ${what}`),
  'report.unsubscribe': () => 'A reader unsubscribed from a report',
  'job.report': (who) => t(`${who} reported the progress of a job`),
  'job.cancel': (who) => t(`${who} canceled a job`),
  'key.create': (who, what) => t(`${who} created the key ${what}`),
  'key.revoke': (who, what) => t(`${who} revoked the key ${what}`),
  'session.sign_in': (who) => t(`${who} signed in`),
  'session.sign_out': (who) => t(`${who} signed out`),
  'node.join': (who) => t(`${who} added a node to the cluster`),
  'node.promote': (who, what) => t(`${who} gave the node ${what} a vote`),
  'node.demote': (who, what) => t(`${who} took the vote from the node ${what}`),
  'node.remove': (who, what) => t(`${who} removed the node ${what} from the cluster`),
  'cluster.verify': (who) => t(`${who} compared the data of all nodes`),
  'cluster.create_token': (who) => t(`${who} created a token for a new node`),
  'cluster.transfer': (who) => t(`${who} chose another leader`),
  'server.flush': (who) => t(`${who} wrote recent events to files`),
  'server.compact': (who) => t(`${who} merged files`),
  'server.verify': (who) => t(`${who} checked all files`),
  'server.backup': (who) => t(`${who} made a backup`),
  'server.start': () => 'The server started',
  'server.stop': () => 'The server stopped',
  'replay.events': (who) => t(`${who} restored events`),
  'replay.users': (who) => t(`${who} restored users`),
  'replay.settings': (who) => t(`${who} restored settings`),
  'audit.view': (who) => t(`${who} looked at the audit log`),
  'audit.expire': () => 'Old records of the audit log expired',
  'member.invite': (who) => t(`${who} invited a member`),
  'member.revoke_invitation': (who) => t(`${who} revoked an invitation`),
  'member.save': (who, what) => t(`${who} changed the member ${what}`),
  'member.reset_password': (who, what) => t(`${who} created a link for a new password of ${what}`),
  'member.delete': (who, what) => t(`${who} removed the member ${what}`),
  'role.save': (who, what) => t(`${who} saved the role ${what}`),
  'role.delete': (who, what) => t(`${who} deleted the role ${what}`),
  'project.save': (who, what) => t(`${who} saved the project ${what}`),
  'project.delete': (who, what) => t(`${who} deleted the project ${what}`),
  'account.save': (who) => t(`${who} changed their own account`),
  'account.start_two_factor': (who) => t(`${who} began to set up two-factor authentication`),
  'account.add_two_factor': (who) => t(`${who} turned on two-factor authentication`),
  'account.remove_two_factor': (who) => t(`${who} turned off two-factor authentication`),
  'account.start_passkey': (who) => t(`${who} began to create a passkey`),
  'account.add_passkey': (who) => t(`${who} added a passkey`),
  'account.remove_passkey': (who) => t(`${who} removed a passkey`),
  'account.end_session': (who) => t(`${who} ended one of their own sessions`),
  'request.denied': (who) => t(`${who} sent a request without permission`),
}

// objectName says what a record is about.
export const objectName = (r: AuditRecord, { members, users }: Names): string =>
  r.title ?? (r.object && (members[r.object] ?? r.object)) ?? (r.user ? (users[r.user] ?? r.user) : '')

// sentenceOf says what happened: Anna deleted the dashboard Sales.
export function sentenceOf(r: AuditRecord, names: Names): string {
  if (r.action === 'session.sign_in' && r.outcome !== 'ok') {
    const member = objectName(r, names)
    return member ? t(`Somebody could not sign in as ${member}`) : 'Somebody could not sign in'
  }
  const sentence = (r.new && sentences[r.action.replace('.save', '.create')]) || sentences[r.action]
  const who = actorName(r.actor, names)
  const text = sentence ? sentence(who, objectName(r, names)).trim() : `${who}: ${r.action} ${objectName(r, names)}`
  return r.count && r.count > 1 ? `${text} (${count(r.count, 'time')})` : text
}
