// The properties that all controls of a form have.
import type { Draft } from './draft.ts'
import type { FormField } from './form-field.ts'

export interface FieldProps {
  readonly draft: Draft
  readonly field: FormField
}

export interface ControlProps extends FieldProps {
  readonly common: {
    readonly id: string
    readonly 'aria-describedby': string
    readonly 'aria-invalid': true | undefined
  }
}
