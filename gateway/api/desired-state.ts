import type { FastifyInstance } from 'fastify';
import { z } from 'zod';
import { codeOf, type ErrorCode, LatticeError, schemaFacts } from '../../core/base/errors/index.ts';
import { FLEET, SHADOWS } from '../../core/operations/desired-state.ts';
import { parseShadowRequest } from '../../core/protocol/index.ts';
import type { Sites } from '../devices/multi-site/index.ts';
import type { DeviceEntry } from '../devices/registry/index.ts';
import { type Shadows, shadowStatusOf } from '../devices/shadows/index.ts';
import { notFound, sendErrorWith } from './errors.ts';
import { router } from './router.ts';
import { assertReadsCalibration, withWarning } from './shadow-calibration.ts';

export type Fleet = Pick<Sites, 'rollOut' | 'desired' | 'status'>;
export type ShadowsApi = Pick<Shadows, 'get' | 'desire' | 'settle'>;

const FLEET_STATUSES: Partial<Record<ErrorCode, number>> = {
  COORDINATION_REJECTED: 400,
  REQUEST_INVALID: 400,
  TRANSACTION_ABORTED: 409,
  COORDINATION_UNAVAILABLE: 503,
  TRANSACTION_IN_DOUBT: 503,
  COORDINATION_TIMEOUT: 504,
};

export function fleetRoutes(app: FastifyInstance, fleet: Fleet): void {
  const errorHandler = sendErrorWith('REQUEST_INVALID', (error) => FLEET_STATUSES[codeOf(error)] ?? 500);
  const route = router(app, { errorHandler });
  route(FLEET.change, ({ body, user }) => fleet.rollOut(body.changes, user));
  route(FLEET.desired, async ({ params: { site, device } }, _request, reply) => {
    return (await fleet.desired(site, device)) ?? notFound(reply, `${site}/${device} has no desired configuration.`);
  });
  route(FLEET.status, () => fleet.status());
}

export function shadowRoutes(
  app: FastifyInstance,
  shadows: ShadowsApi,
  entryOf: (site: string, device: string) => DeviceEntry | undefined,
): void {
  const plugin = async (scope: FastifyInstance): Promise<void> => {
    const route = router(scope, {
      invalid: (error) => new LatticeError('SHADOW_INVALID', z.prettifyError(error), { facts: schemaFacts(error) }),
      errorHandler: sendErrorWith('SHADOW_INVALID', shadowStatusOf),
      nestingCode: 'SHADOW_INVALID',
    });
    route(SHADOWS.get, ({ params: { site, device } }) => {
      const found = shadows.get(site, device);
      if (found !== undefined) return withWarning(found, device, entryOf(site, device));
      throw new LatticeError('SHADOW_UNKNOWN', `${site}/${device} has no shadow.`);
    });
    route(SHADOWS.update, async ({ params: { site, device }, user }, { body }) => {
      // Parses the body again, to check the limits that the route's schema cannot express.
      const asked = parseShadowRequest(body);
      const entry = entryOf(site, device);
      assertReadsCalibration(entry, asked.state.desired, shadows.get(site, device)?.state.reported);
      const document = withWarning(await shadows.desire(site, device, asked, user), device, entry);
      return asked.clientToken === undefined ? document : { ...document, clientToken: asked.clientToken };
    });
    route(SHADOWS.settle, ({ params, body, user }) =>
      shadows.settle(params.site, params.device, body.setting, body.value, user),
    );
  };
  // Registers the routes under a prefix, so that Fastify also accepts the path with a trailing slash.
  void app.register(plugin, { prefix: SHADOWS.get.path });
}
