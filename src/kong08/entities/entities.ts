// Core entities; plugins add their own.

import { consumer } from '../../tables/consumer.ts'
import type { Table } from '../../tables/define.ts'
import { api } from './api.ts'
import { plugin } from './plugin.ts'

export const coreEntities: readonly Table[] = [api, consumer, plugin]
