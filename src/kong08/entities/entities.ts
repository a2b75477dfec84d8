// Core entities; plugins add their own.

import { consumer } from '../../model/tables/consumer.ts'
import type { Table } from '../../model/tables/define.ts'
import { api } from './api.ts'
import { plugin } from './plugin.ts'

export const coreEntities: readonly Table[] = [api, consumer, plugin]
