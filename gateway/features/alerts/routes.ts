import type { FastifyInstance } from 'fastify';
import { ALERTS } from '../../../core/operations/alerts.ts';
import type { AlertRule } from '../../../core/protocol/alerts/alert-rules.ts';
import { router } from '../../api/router.ts';
import { openSource } from '../../history/index.ts';
import { type Needs, TypedLimits } from '../../wiring/index.ts';
import { invalid } from '../notifications/index.ts';
import { ALERT_RULES } from './collection.ts';
import type { AlertService } from './index.ts';
import { shortWaits } from './setup/silence-limits.ts';
import { alertWriteBacks, timed, withSilences } from './write-back.ts';

export function alertRoutes(
  app: FastifyInstance,
  service: AlertService,
  inPath: (params: { site: string; device: string }) => string,
  site: Needs<'devices' | 'settings'>,
): void {
  const { config, clock, devices } = site;
  const route = router(app, { invalid });
  const recordOf = (name: string) => service.collections.of(ALERT_RULES).get(name);
  const shown = (rule: AlertRule, user: string): AlertRule => TypedLimits.shown(site, rule, user);
  const warned = (saved: AlertRule, user: string): AlertRule => ({
    ...shown(saved, user),
    warnings: [...saved.warnings, ...shortWaits(service.engine.mirror.rules.get(saved.name), devices)],
  });
  const back = alertWriteBacks(service, site);
  route(ALERTS.view, async ({ sees, query, user }, { identity }) => {
    const view = await service.view(sees, query.units, identity, query);
    return { ...view, rules: view.rules.map((rule) => shown(rule, user)) };
  });
  route(ALERTS.active, ({ sees, query }) => service.active(query, sees));
  route(ALERTS.rules, async ({ sees, user }) => (await service.rules(sees)).map((rule) => shown(rule, user)));
  route(ALERTS.history, ({ query, sees }) => service.history(query, sees));
  route(ALERTS.ofMetric, ({ query, sees }) => service.ofMetric(query, sees));
  route(
    ALERTS.add,
    async ({ body: { silences, recurringSilences, ...typed }, query, user }) => {
      const patterns = [typed.device ?? [], typed.devices ?? []].flat();
      const limits = await TypedLimits.of(site, { ...typed, devices: patterns, user });
      const known = await recordOf(typed.name);
      const body = limits.rule(typed, known);
      limits.checkRule({ until: null, ...body }, known);
      // The revision does not cover one-time silences, so a conditional write must not undo a change to them.
      const once = query.revision === undefined ? silences : undefined;
      const lists = { silences: once?.map((each) => timed(each, clock.wallMs())), recurringSilences };
      const added = await service.add(body, user, query.revision);
      return warned(await withSilences(service, added, lists, user), user);
    },
    back.rule,
  );
  route(ALERTS.preview, async ({ body: typed, user }, _request, reply) => {
    const body = (await TypedLimits.of(site, { ...typed, user })).rule(typed);
    const { source, readers } = openSource({ ...config, clock });
    try {
      return await service.preview(body, { source, isCancelled: () => reply.raw.destroyed });
    } finally {
      for (const reader of readers) reader.close();
    }
  });
  route(ALERTS.edit, async ({ params, body, query, user }) => {
    const known = await recordOf(params.name);
    const limits = await TypedLimits.of(site, { ...known?.selector, ...body, user });
    limits.checkRule(body, known);
    return warned(await service.edit(params.name, limits.rule(body, known), user, query.revision), user);
  });
  route(ALERTS.remove, ({ params, query, user }) => service.remove(params.name, user, query.revision));
  route(
    ALERTS.silence,
    ({ params, body, user, sees }, { identity }) =>
      service.silence(params.name, timed(body, clock.wallMs()), user, sees, identity?.role === 'staff'),
    back.silence,
  );
  route(ALERTS.unsilence, ({ params, query, user, sees }) => service.unsilence(params.name, user, query, sees));
  route(ALERTS.ack, ({ params, body, user, sees }) => service.acknowledge(params.name, body, user, sees));
  route(ALERTS.away, ({ params, body, user }) => service.setAway(inPath(params), body.isAway, user));
  route(ALERTS.heartbeat, () => service.heartbeat());
  route(
    ALERTS.setHeartbeat,
    ({ body, query, user }) => service.setHeartbeat(body, user, query.revision),
    back.heartbeat,
  );
  route(ALERTS.removeHeartbeat, ({ query, user }) => service.removeHeartbeat(user, query.revision));
  route(ALERTS.testHeartbeat, ({ user }) => service.testHeartbeat(user));
  route(ALERTS.test, ({ params, user }) => service.test(params.name, user));
}
