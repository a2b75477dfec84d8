// Kong's plugin development kit and the part of nginx's API that Troop has.
import { ngxTimer } from '../background/ngx-timer.ts'
import type { LuaLibrary } from '../runtime/library.ts'
import type { PdkContext } from './context.ts'
import { environment } from './environment.ts'
import { ioLibraries } from './io.ts'
import {
  kong,
  kongCluster,
  kongConfiguration,
  kongIp,
  kongNginx,
  kongNode,
  kongPlugin,
  kongTable,
} from './kong.ts'
import { kongCache } from './kong-cache.ts'
import { kongClient, kongRouter } from './kong-client.ts'
import { kongClientTls } from './kong-client-tls.ts'
import { kongDb } from './kong-db.ts'
import { kongWorkerEvents } from './kong-events.ts'
import { kongLog, ngxErrlog } from './kong-log.ts'
import { kongRequest } from './kong-request.ts'
import { kongResponse } from './kong-response.ts'
import { kongService, kongServiceRequest, kongServiceResponse } from './kong-service.ts'
import { kongVault } from './kong-vault.ts'
import { ngx, printing } from './ngx.ts'
import { ngxBase64, ngxCoding } from './ngx-coding.ts'
import { ngxRe, ngxReModule } from './ngx-re.ts'
import { ngxReq, ngxResp } from './ngx-request.ts'
import { ngxShared } from './ngx-shared.ts'
import { ngxTime } from './ngx-time.ts'
import { ngxWorker } from './ngx-worker.ts'

/** `kong` and `ngx` get their metatables last, when all their members exist. */
export const pdkLibraries: readonly LuaLibrary<PdkContext>[] = [
  kongRequest,
  kongResponse,
  kongService,
  kongServiceRequest,
  kongServiceResponse,
  kongClient,
  kongClientTls,
  kongRouter,
  kongLog,
  kongCache,
  ...kongDb,
  kongWorkerEvents,
  kongNode,
  kongCluster,
  kongPlugin,
  kongIp,
  kongNginx,
  kongConfiguration,
  kongVault,
  kongTable,
  kong,
  ngxReq,
  ngxResp,
  ngxRe,
  ngxCoding,
  ngxTime,
  ngxTimer,
  ngxWorker,
  ngxShared,
  ngx,
  ngxBase64,
  ngxErrlog,
  ngxReModule,
  printing,
  environment,
  ...ioLibraries,
]
