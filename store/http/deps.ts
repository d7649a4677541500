import type { FastifyBaseLogger } from 'fastify';
import type { Authenticator, Identity } from '../../core/auth/index.ts';
import type { Clock } from '../../core/base/time/index.ts';
import type { WriteDeferral } from '../../core/clients/store-client/index.ts';
import type { StoreLimits } from '../config.ts';
import type { ReadDays } from '../days.ts';
import type { Engine } from '../engine/index.ts';
import type { SharedStore } from '../group/index.ts';
import type { RunningQueries } from '../influxql/index.ts';

export interface StoreAppDeps {
  engine: Engine;
  dataDir: string;
  authenticator: Authenticator;
  /** Reports a deletion to the site's audit log, unless a part of the site asked for it. */
  auditDeletion?: (identity: Identity, request: string, database: string) => Promise<void>;
  limits: StoreLimits;
  running: RunningQueries;
  clock: Clock;
  site: string;
  log: FastifyBaseLogger;
  days?: ReadDays;
  /** Set under `admin.localOnly`: the hosts of the store's group, which count as local. */
  localHosts?: string[] | undefined;
  /** Undefined for a standalone store. */
  shared?: SharedStore | undefined;
  /** Lets the store ask a gateway in the same process for its postponed writes before a query. Set once such a gateway connects. */
  deferral?: WriteDeferral;
}
