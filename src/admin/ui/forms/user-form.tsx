// The form of a user. The Admin API has no schema document for users.
import { useEffect, useRef } from 'preact/hooks'
import { isObject, type JsonObject } from '../../../base/json.ts'
import type { CreatedUser, User } from '../../../reports/user-reports.ts'
import { type Role, roleNames, roles } from '../../../reports/users.ts'
import { useAction, WriteFailure } from '../parts/buttons.tsx'
import { type Reply, type RequestFailed, request } from '../state/admin-client.ts'
import { nodes } from '../state/cluster.ts'
import { useFormState } from '../state/typed-forms.ts'
import { isSame } from '../words/differences.ts'
import { capitalized, counted, duration } from '../words/numbers.ts'

/** Only the fields that were edited, so that a save does not overwrite concurrent changes to the others. */
type EditedFields = Partial<Pick<User, 'name' | 'roles' | 'enabled' | 'comment' | 'ttl'>>

const newUserDefaults = { name: '', roles: ['read-only'], enabled: true, comment: null, ttl: null } as const

const secondsOfDay = 86_400
const lifetimesInDays = [1, 7, 30, 90, 365]

interface UserFormProps {
  /** Undefined for a new one. */
  readonly user: User | undefined
  readonly onSaved: (reply: Reply<CreatedUser>) => Promise<void>
}

export function UserForm({ user, onSaved }: UserFormProps) {
  const [typed, setTyped] = useFormState<EditedFields>(`user ${user?.id ?? 'new'}`, {})
  const { isBusy, error, run } = useAction()
  const sentName = useRef('')
  const shown = { ...(user ?? newUserDefaults), ...typed }
  const set = (change: EditedFields) => setTyped({ ...typed, ...change })
  const changes = Object.entries(typed).filter(([name, value]) => !isSame(value, user?.[name as keyof User]))
  const isIdle = user !== undefined && changes.length === 0
  const save = async () => {
    const [method, path, body]: [string, string, JsonObject] = user
      ? ['PATCH', `/rbac/users/${user.id}`, Object.fromEntries(changes)]
      : ['POST', '/rbac/users', { ...shown, name: shown.name.trim() || null }]
    sentName.current = shown.name
    await onSaved(await request(method, path, { body }))
  }
  const submit = (event: Event) => {
    event.preventDefault()
    if (!isIdle) void run(save)
  }
  const nameError = nameErrorOf(error)
  return (
    <form data-saves noValidate onSubmit={submit}>
      <section class="form" aria-label="Fields">
        {!user && (
          <NameField
            name={shown.name}
            error={shown.name === sentName.current ? nameError : undefined}
            onInput={(name) => set({ name })}
          />
        )}
        <RolePicks picked={shown.roles} onChange={(roles) => set({ roles })} />
        <ExpiryField stored={user?.ttl ?? null} typed={typed} onChange={setTyped} />
        <div class="row">
          <label for="user-comment">Comment</label>
          <input
            class="input"
            id="user-comment"
            autocomplete="off"
            value={shown.comment ?? ''}
            onInput={(event) => set({ comment: event.currentTarget.value || null })}
          />
        </div>
        {user && (
          <div class="row">
            <label for="user-enabled">Enabled</label>
            <div class="flag">
              <input
                type="checkbox"
                id="user-enabled"
                checked={shown.enabled}
                onChange={() => set({ enabled: !shown.enabled })}
              />
              <p class="note">All nodes reject a disabled user's token.</p>
            </div>
          </div>
        )}
      </section>
      <div class={isIdle ? 'save idle' : 'save'}>
        <div role="status">
          <b>{user ? (isIdle ? 'No changes' : counted(changes.length, 'change')) : 'New user'}.</b>
          <WriteFailure error={nameError ? undefined : error} />
        </div>
        <button
          type="submit"
          class="first"
          aria-busy={isBusy || undefined}
          aria-disabled={isIdle || undefined}
        >
          Save to {counted(nodes.value.length, 'node')}
        </button>
      </div>
    </form>
  )
}

function nameErrorOf(error: RequestFailed | undefined): string | undefined {
  if (error?.status === 409) return 'A user with this name already exists'
  const fields = error?.body.fields
  return isObject(fields) && fields.name ? capitalized(String(fields.name)) : undefined
}

interface NameProps {
  readonly name: string
  readonly error: string | undefined
  readonly onInput: (name: string) => void
}

function NameField({ name, error, onInput }: NameProps) {
  const field = useRef<HTMLInputElement>(null)
  useEffect(() => {
    if (error) field.current?.focus()
  }, [error])
  return (
    <div class="row">
      <label for="user-name">Name</label>
      <div>
        <input
          class="input"
          id="user-name"
          ref={field}
          autocomplete="off"
          autocapitalize="off"
          spellcheck={false}
          placeholder="required"
          aria-describedby="user-name-note"
          aria-invalid={error ? true : undefined}
          value={name}
          onInput={(event) => onInput(event.currentTarget.value)}
        />
        <p class={error ? 'note fail' : 'note'} id="user-name-note">
          {error ? <b>× {error}</b> : 'The name appears in the history and cannot be changed later.'}
        </p>
      </div>
    </div>
  )
}

interface RoleProps {
  readonly picked: readonly Role[]
  readonly onChange: (picked: readonly Role[]) => void
}

function RolePicks({ picked, onChange }: RoleProps) {
  const toggle = (role: Role) =>
    onChange(picked.includes(role) ? picked.filter((one) => one !== role) : [...picked, role])
  return (
    <div class="row">
      <span class="label" id="user-roles">
        Roles
      </span>
      <fieldset class="roles" aria-labelledby="user-roles">
        {roleNames.map((role) => (
          <div key={role}>
            <label>
              <input
                type="checkbox"
                aria-describedby={`role-${role}`}
                checked={picked.includes(role)}
                onChange={() => toggle(role)}
              />
              {role}
            </label>
            <span class="soft" id={`role-${role}`}>
              {roles[role].comment}
            </span>
          </div>
        ))}
      </fieldset>
    </div>
  )
}

interface ExpiryProps {
  /** The seconds until the stored user expires. */
  readonly stored: number | null
  readonly typed: EditedFields
  readonly onChange: (typed: EditedFields) => void
}

function ExpiryField({ stored, typed: { ttl, ...others }, onChange }: ExpiryProps) {
  const choices: readonly (readonly [ttl: number | null | undefined, text: string])[] = [
    [undefined, stored === null ? 'never' : `in ${duration(stored * 1000)} (unchanged)`],
    ...(stored === null ? [] : [[null, 'never'] as const]),
    ...lifetimesInDays.map((days) => [days * secondsOfDay, `${counted(days, 'day')} after saving`] as const),
  ]
  const choose = (index: number) => {
    const chosen = choices[index]?.[0]
    onChange(chosen === undefined ? others : { ...others, ttl: chosen })
  }
  return (
    <div class="row">
      <label for="user-ttl">Expires</label>
      <select class="input" id="user-ttl" onChange={(event) => choose(event.currentTarget.selectedIndex)}>
        {choices.map(([seconds, text]) => (
          <option key={String(seconds)} selected={seconds === ttl}>
            {text}
          </option>
        ))}
      </select>
    </div>
  )
}
