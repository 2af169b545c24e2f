import { ApiError, encode, get, send, store, type Stored } from './api'

export interface SavedQuery extends Stored {
  name: string
  kind: string
  query: string
  description?: string
  folder?: string
  owner?: string // name of a key
  created?: string
  changed?: string
  changedBy?: string
  history?: { query: string; changed?: string; changedBy?: string }[]
}

export const loadSaved = async (signal?: AbortSignal): Promise<SavedQuery[]> =>
  (await get<{ queries: SavedQuery[] }>('api/queries', signal)).queries
export const loadSavedQuery = (name: string, signal?: AbortSignal): Promise<SavedQuery> =>
  get('api/queries/' + encode(name), signal)
export const deleteSaved = (name: string): Promise<unknown> => send('DELETE', 'api/queries/' + encode(name))

type Change = Pick<SavedQuery, 'name' | 'query' | 'description' | 'folder'>

// saveQuery replaces a query with the same name, which moves to its history: the version `loaded`, or else any.
export const saveQuery = ({ name, ...change }: Change, loaded: Stored = {}): Promise<SavedQuery> =>
  store('api/queries/' + encode(name), change, loaded)

// saveNewQuery fails if a query has this name, see isNameTaken.
export const saveNewQuery = ({ name, ...change }: Change): Promise<SavedQuery> =>
  store('api/queries/' + encode(name), change, undefined)
export const isNameTaken = (error: unknown): boolean => error instanceof ApiError && error.details.code === 'name_taken'
