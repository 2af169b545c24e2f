import type { Stored } from './api'
import { t } from './format'
import { hashFor } from './router.svelte'

export type MemberRole = string // owner, admin, analyst, viewer, or the name of a custom role

export interface CustomRole extends Stored {
  name: string
  hidden: string[] // paths of properties
  min_persons?: number // hides numbers about fewer
}

export interface Member {
  id: string
  email: string
  name: string
  role: MemberRole
  created: string
  disabled?: boolean
  two_factor: boolean
  provider?: boolean // belongs to a person at the identity provider
  last_sign_in?: string
  sponsors?: string[] // IDs of the members who may control the account
}

export interface Invitation {
  id: string
  email: string
  role: MemberRole
  by: string
  ends: string
  token?: string // only when it was just created
}

// LeftBehind is a key or a public link whose creator is no longer an admin.
export interface LeftBehind {
  kind: string // such as "admin key" or "public link"
  name: string
  project?: string // if it is another one
  path: string // in that project; DELETE revokes it
  by?: string // name of the creator, unless the account was deleted
}

export const memberRoles: { value: MemberRole; label: string; about: string }[] = [
  { value: 'viewer', label: t('Viewer'), about: 'Sees dashboards and runs queries.' },
  { value: 'analyst', label: t('Analyst'), about: 'Also changes dashboards, saved queries, alerts and reports.' },
  { value: 'admin', label: t('Admin'), about: 'Also manages sources, members, privacy and the server.' },
  { value: 'owner', label: t('Owner'), about: 'Also manages other owners.' },
]

export const roleLabel = (role: string): string => memberRoles.find(({ value }) => value === role)?.label ?? role

// invitationLink is what the invited person opens.
export const invitationLink = (token: string): string => location.href.split('#', 1)[0] + hashFor('join', '', { token })
