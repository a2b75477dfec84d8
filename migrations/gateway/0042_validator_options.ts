// Keeps nodes before 0.10.0 away from the validators' new fields. They would look up another path in the
// document, or return 503 for a pattern that they cannot skip.
import { versionRequirement } from './version-requirement.ts'

export const { up, down, requirement } = versionRequirement({
  version: '0.10.0',
  subject: 'include_service_path and skip_unsupported_patterns of the validators',
  condition: {
    plugins: [
      { name: 'oas-validation', config: { include_service_path: true } },
      { name: 'oas-validation', config: { skip_unsupported_patterns: true } },
      { name: 'request-validator', config: { skip_unsupported_patterns: true } },
    ],
  },
})
