import { Args } from '@oclif/core'

export const filesArgument = Args.string({
  description: 'files, folders, or - for standard input',
  required: true,
  multiple: true,
  ignoreStdin: true,
})
