// A custom plugin that tells the upstream a configured word.
import { definePlugin } from 'troop'

export default definePlugin({
  name: 'stamp',
  config: { word: { type: 'string', required: true } },
  phases: {
    access(request, { word }) {
      request.headers.set('X-Stamp', word)
      return undefined
    },
  },
})
