// The entry point of the Admin UI. It runs in the browser and uses only the public Admin API.
// admin/server/page.ts serves it.
import { render } from 'preact'
import { App } from './app.tsx'
import { followCaller } from './state/caller.ts'
import { followClock } from './state/clock.ts'
import { followCluster } from './state/cluster.ts'
import { followKeys } from './state/keyboard.ts'
import { followLocation } from './state/page-location.ts'
import { resumeSignIn } from './state/sign-in.ts'
import './style.css'

resumeSignIn()
followClock()
followLocation()
followCluster()
followCaller()
followKeys()
render(<App />, document.body.appendChild(document.createElement('div')))
