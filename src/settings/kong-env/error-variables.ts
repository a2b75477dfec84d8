// Translates Kong's error page variables to Troop settings. They only change how errors look, so no
// value prevents startup.

import { type SettingName, settings } from '../settings.ts'
import { isUnfilled } from '../unfilled.ts'
import { translated, type VariableRule } from './variable-rule.ts'

const types: readonly string[] = settings.error_default_type.choices

export const errorVariables: Record<string, VariableRule> = {
  ERROR_DEFAULT_TYPE: translated(['error_default_type'], '', (text) =>
    types.includes(text)
      ? { texts: { error_default_type: text } }
      : { unused: `it is not one of ${types.join(', ')}` },
  ),
  ERROR_TEMPLATE_JSON: template('error_template_json'),
  ERROR_TEMPLATE_HTML: template('error_template_html'),
  ERROR_TEMPLATE_XML: template('error_template_xml'),
  ERROR_TEMPLATE_PLAIN: template('error_template_plain'),
}

function template(name: SettingName): VariableRule {
  return translated([name], 'See [error pages](error-pages.md#coming-from-kong).', (text) =>
    isUnfilled(text, 'plain')
      ? { unused: 'its placeholder or reference cannot be resolved' }
      : { texts: { [name]: text } },
  )
}
