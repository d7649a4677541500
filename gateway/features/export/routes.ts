import { Readable } from 'node:stream';
import type { FastifyInstance } from 'fastify';
import type { Scope } from '../../../core/auth/index.ts';
import { LatticeError } from '../../../core/base/errors/index.ts';
import { bulkWork } from '../../../core/base/process/index.ts';
import {
  type ExportEvent,
  type ExportRequest,
  type ExportSite,
  eventLine,
  exportEvents,
  NoMatchError,
  timeRangeOf,
} from '../../../core/history/index.ts';
import { quotasOf } from '../../../core/net/http/index.ts';
import { EXPORT } from '../../../core/operations/export.ts';
import { describeError } from '../../api/errors.ts';
import { router } from '../../api/router.ts';
import { factsOf, openSource, type SiteView } from '../../history/index.ts';
import { type Needs, TypedLimits } from '../../wiring/index.ts';
import { openStored } from '../consumption/index.ts';

/** Limit on concurrent exports, since each holds a page of readings in memory. Further requests are refused. */
const EXPORTS_MAX = 32;

/** Finds the site that a request names. Throws SITE_NOT_FOUND if it is unknown or outside the scope. */
export type SiteLookup = (name: string | undefined, scope?: Scope, sees?: SiteView['sees']) => Promise<SiteView>;

export function exportRoutes(app: FastifyInstance, lookUp: SiteLookup, site: Needs<'settings' | 'devices'>): void {
  const running = quotasOf(app).of('exports', EXPORTS_MAX);
  router(app)(EXPORT.readings, ({ body: typed, user, sees }, { identity }, reply) => {
    const body = new TypedLimits(site, {
      user,
      storedUnits: typed.storedUnits,
      devices: typed.device,
      sees: typed.site === undefined ? sees : () => false,
    }).range(typed);
    if (reply.raw.destroyed) return undefined;
    if (!running.takeUntilClosed(reply.raw, user))
      throw new LatticeError('UNREACHABLE', `${EXPORTS_MAX} exports are running already.`);
    const lines = linesOf(body, () => lookUp(body.site, identity?.scope, sees));
    return Readable.from(lines, { objectMode: false });
  });
}

/** Yields an export's events as JSON lines. An error is sent as an event too, since most occur after the response has begun. */
async function* linesOf(request: ExportRequest, open: () => Promise<SiteView>): AsyncGenerator<string> {
  bulkWork.running++;
  try {
    for await (const event of eventsOf(request, await open())) yield eventLine(event);
  } catch (error) {
    yield `${JSON.stringify({ type: 'error', ...describeError(error) })}\n`;
  } finally {
    bulkWork.running--;
  }
}

export async function* eventsOf(request: ExportRequest, api: SiteView): AsyncGenerator<ExportEvent> {
  const { calibrations, erasOf, clock, sees } = api;
  const { timeZone } = api.asOf?.(timeRangeOf(request, api.timeZone, clock.wallMs()).toMs - 1) ?? api;
  const { source, readers } = openSource(api);
  const { stored, close } = openStored(api);
  const describe: ExportSite['describe'] = (device, metric) =>
    factsOf(metric, api.device(device), api.setting(device, metric));
  try {
    const prices = request.cost ? await api.prices?.() : undefined;
    const site = { timeZone, describe, calibrations, erasOf, source, nowMs: clock.wallMs(), sees, prices, stored };
    for await (const event of exportEvents(request, { ...site, hasRole: api.hasRole })) {
      if (event.type === 'end') event.warnings.push(...[api, ...readers].flatMap(({ warnings = [] }) => [...warnings]));
      yield event;
    }
  } catch (cause) {
    // Adds the site's warnings to this error, since the cause may be that its readings have not arrived yet.
    if (!api.warnings?.length || !(cause instanceof NoMatchError)) throw cause;
    throw new LatticeError(cause.code, [cause.message, ...api.warnings].join(' '), { cause });
  } finally {
    close();
    for (const reader of readers) reader.close();
  }
}
