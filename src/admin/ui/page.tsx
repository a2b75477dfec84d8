// Entry of the page. It runs in the browser, and uses the public Admin API alone. admin/server/page.ts serves
// it.
import { render } from 'preact'
import { App } from './app.tsx'
import { followClock } from './state/clock.ts'
import { followCluster } from './state/cluster.ts'
import { followKeys } from './state/keyboard.ts'
import { followPlace } from './state/page-location.ts'
import './style.css'

followClock()
followPlace()
followCluster()
followKeys()
render(<App />, document.body.appendChild(document.createElement('div')))
