import type { FastifyInstance } from 'fastify';
import { LatticeError } from '../../../core/errors/index.ts';
import { ALERTS } from '../../../core/operations/alerts.ts';
import type { AlertRule } from '../../../core/protocol/alerts/alert-rules.ts';
import { router } from '../../api/router.ts';
import { openSource } from '../../history/index.ts';
import type { Site } from '../../wiring/index.ts';
import { invalid } from '../notifications/index.ts';
import type { AlertService } from './index.ts';
import { shortWaits } from './setup/silence-limits.ts';
import { alertWriteBacks, timed, withSilences } from './write-back.ts';

export function alertRoutes(
  app: FastifyInstance,
  alerts: AlertService | undefined,
  inPath: (params: { site: string; device: string }) => string,
  { config, clock, devices }: Pick<Site, 'config' | 'clock' | 'devices'>,
): void {
  const route = router(app, { invalid });
  const service = (): AlertService => {
    if (alerts !== undefined) return alerts;
    throw new LatticeError('CONFIG_INVALID', 'Alerts need `agreement` in the gateway configuration.');
  };
  const warned = (saved: AlertRule): AlertRule => ({
    ...saved,
    warnings: [...saved.warnings, ...shortWaits(service().engine.mirror.rules.get(saved.name), devices)],
  });
  const back = alertWriteBacks(service, { config, clock });
  route(ALERTS.view, ({ sees, query }, { identity }) => service().view(sees, query.units, identity, query));
  route(ALERTS.active, ({ sees, query }) => service().active(query, sees));
  route(ALERTS.rules, ({ sees }) => service().rules(sees));
  route(ALERTS.history, ({ query, sees }) => service().history(query, sees));
  route(ALERTS.ofMetric, ({ query, sees }) => service().ofMetric(query, sees));
  route(
    ALERTS.add,
    async ({ body: { silences, recurringSilences, ...body }, user }) => {
      const lists = { silences: silences?.map((each) => timed(each, clock.wallMs())), recurringSilences };
      return warned(await withSilences(service(), await service().add(body, user), lists, user));
    },
    back.rule,
  );
  route(ALERTS.preview, async ({ body }, _request, reply) => {
    const { source, readers } = openSource({ ...config, clock });
    try {
      return await service().preview(body, { source, isCancelled: () => reply.raw.destroyed });
    } finally {
      for (const reader of readers) reader.close();
    }
  });
  route(ALERTS.edit, ({ params, body, user }) => service().edit(params.name, body, user).then(warned));
  route(ALERTS.remove, ({ params, user }) => service().remove(params.name, user));
  route(
    ALERTS.silence,
    ({ params, body, user, sees }, { identity }) =>
      service().silence(params.name, timed(body, clock.wallMs()), user, sees, identity?.role === 'staff'),
    back.silence,
  );
  route(ALERTS.unsilence, ({ params, query, user, sees }) => service().unsilence(params.name, user, query, sees));
  route(ALERTS.ack, ({ params, body, user, sees }) => service().acknowledge(params.name, body, user, sees));
  route(ALERTS.away, ({ params, body, user }) => service().setAway(inPath(params), body.isAway, user));
  route(ALERTS.heartbeat, () => service().heartbeat());
  route(ALERTS.setHeartbeat, ({ body, user }) => service().setHeartbeat(body, user), back.heartbeat);
  route(ALERTS.removeHeartbeat, ({ user }) => service().removeHeartbeat(user));
  route(ALERTS.testHeartbeat, ({ user }) => service().testHeartbeat(user));
  route(ALERTS.test, ({ params, user }) => service().test(params.name, user));
}
