import { t } from './format'

// What the server says to people, in their language. Each key is the text in the source of the server; %s and the like stand for what
// the function gets. Other messages, such as those about a query that somebody has typed, stay in English.
const texts: Record<string, string | ((...found: string[]) => string)> = {
  // Signing in.
  'wrong email address or password': t('Wrong email address or password'),
  'this link has expired or was used; ask for a new one': t('This link has expired or was used. Ask for a new one.'),
  'too many wrong attempts; wait a minute, then try again': t(
    'Too many wrong attempts. Wait a minute, then try again.',
  ),
  'too many people sign in at once; try again': t('Too many people sign in at once. Try again.'),
  'the password must have at least %d characters': (n) => t(`The password must have at least ${n} characters`),
  'the password must not contain your email address': t('The password must not contain your email address'),
  'this password is easy to guess; use a few words that do not belong together': t(
    'This password is easy to guess. Use a few words that do not belong together.',
  ),
  'this is not your present password': t('This is not your present password'),
  'this code is not valid; check that the clock of your device is right, and enter the newest code': t(
    'This code is not valid. Check that the clock of your device is right, and enter the newest code.',
  ),
  'invalid API key': t('This API key is not valid'),
  'this is a write key; sign in with a read or admin key': t('This is a write key. Use a read or admin key.'),
  'this took too long; try again': t('This took too long. Try again.'),
  'this passkey does not work here: %.200s': t('This passkey does not work here'),
  'this passkey is already in use': t('This passkey is already in use'),
  'this passkey is your second factor; turn off two-factor authentication first': t(
    'This passkey is your second factor. Turn off two-factor authentication first.',
  ),
  'you have no passkey for %s': (domain) => t(`You have no passkey for ${domain}`),
  'passkeys belong to a name, and %s is an IP address; open the dashboard by the name of the server, or at http://localhost':
    t('Passkeys need the name of the server. Open the dashboard by its name, not by an IP address.'),
  'browsers use passkeys only over HTTPS; open https://%s': (host) => t(`Passkeys need HTTPS. Open https://${host}`),

  // Permissions.
  'your role, %s, does not allow this; ask an admin of this server': (role) =>
    t(`Your role, ${role}, does not allow this. Ask an admin of this server.`),
  'you have no role in this project; ask an admin of it': t('You have no role in this project. Ask one of its admins.'),
  'only an owner can do this for owners': t('Only an owner can do this for owners'),
  'your role, %s, sees numbers, but no single people or events': (role) =>
    t(`Your role, ${role}, sees numbers, but no single people or events.`),
  'your role, %s, does not see %s': (role, field) => t(`Your role, ${role}, does not see ${field}.`),
  'this is about fewer than %d people, or each part of it is, so you do not see it': (n) =>
    t(`Hidden: this is about fewer than ${n} people, or each part of it is.`),
  'you do not see numbers about fewer than %d people, and %s could be one; %s': (n) =>
    t(`You do not see numbers about fewer than ${n} people, and this could be one.`),

  // Members.
  '%s already has an account': (email) => t(`${email} already has an account`),
  '%.100q is not an email address': (email) => t(`${email} is not an email address`),
  'this is the only owner; make another member an owner first': t(
    'This is the only owner. Make another member an owner first.',
  ),

  // Saving.
  'the dashboard has changed; reload the page': t('Somebody else has changed this dashboard. Reload the page.'),
  'the %s %.100q already exists; nothing was changed': (_, name) => t(`The name ${name} is already in use`),
  'the %s %.100q no longer exists; nothing was changed': t('Somebody else has deleted this. Nothing was saved.'),
  'the %s %.100q was changed by somebody else (now %s, expected %.40s); read it again before you change it': t(
    'Somebody else has changed this. Nothing was saved. Reload the page to see their changes.',
  ),
  'no mail server is configured; start the server with --smtp': t(
    'This server cannot send email yet. An admin can set a mail server with --smtp.',
  ),

  // The state of the server.
  'too many queries are waiting for their turn, of which a key runs %d at once; try again': t(
    'Too many queries are running. Try again.',
  ),
  'the request exceeded its time limit; narrow the time range or the events': t(
    'This takes too long. Choose a shorter period or fewer events.',
  ),
  "the server's disk is full; nothing was stored": t('The disk of the server is full. Nothing was saved.'),
  "the server's disk is full; free some space, then try again": t('The disk of the server is full.'),
  'the server is shutting down; nothing was stored, send the request again': t('The server is restarting. Try again.'),
  'this node is no longer the leader of the cluster; nothing was stored, send the request again': t(
    'Nothing was saved. Try again.',
  ),
  "internal error; the server's log has the reason": t('Something went wrong. The log of the server has the reason.'),
}

const verb = /%\.?\d*[a-z]/
const patterns = Object.entries(texts)
  .filter(([source]) => verb.test(source))
  .map(([source, text]) => {
    const parts = source.split(verb).map((part) => part.replace(/[.*+?^${}()|[\]\\]/g, '\\$&'))
    return { text, form: new RegExp('^' + parts.join('(.+)') + '$', 's') }
  })

// serverText translates a message of the server, if it is one of these.
export function serverText(message: string): string {
  const known = Object.hasOwn(texts, message) && texts[message]
  if (typeof known === 'string') return known
  for (const { text, form } of patterns) {
    const found = form.exec(message)
    if (found) return typeof text === 'string' ? text : text(...found.slice(1))
  }
  return message
}
