import type { FastifyInstance } from 'fastify';
import { LatticeError, schemaFacts } from '../../../core/base/errors/index.ts';
import { METRIC_SETTINGS, type SetRequest } from '../../../core/operations/metrics.ts';
import { type AuditParts, auditedRequest } from '../../api/audit.ts';
import { router } from '../../api/router.ts';
import { writeBack } from '../../api/write-back.ts';
import type { Act } from '../../cluster/audit-log/index.ts';
import { type Needs, TypedLimits } from '../../wiring/index.ts';
import type { Confirmations } from './confirmations.ts';
import type { SiteFormulas } from './site-formulas.ts';
import { type Audit, refuse, type SiteMetrics } from './site-metrics.ts';

export function metricRoutes(
  app: FastifyInstance,
  deviceOf: (params: { site: string; device: string }) => string,
  { metrics, formulas, confirmations }: { metrics: SiteMetrics; formulas: SiteFormulas; confirmations: Confirmations },
  parts: AuditParts,
  site: Needs<'settings' | 'devices' | 'state'>,
): void {
  const route = router(app, {
    invalid: (error) =>
      new LatticeError(
        'USAGE',
        error.issues.map(({ path, message }) => `${path.join('.') || 'request'}: ${message}.`).join(' '),
        { facts: schemaFacts(error) },
      ),
  });
  route(METRIC_SETTINGS.list, async ({ query: { device }, sees }) => {
    if (device?.includes('*')) {
      const names = await site.devices.matching([`name=${device}`], sees);
      return names.flatMap((name) => metrics.list(name, sees ?? (() => true))).map((view) => formulas.explain(view));
    }
    const imported = await metrics.listImported(device, sees);
    if (device && imported) return imported;
    const names = new Set(imported?.map((view) => view.device));
    const others = metrics.list(device, sees).filter((view) => !names.has(view.device));
    return others.map((view) => formulas.explain(view)).concat(imported ?? []);
  });
  route(METRIC_SETTINGS.unknownUnits, () => confirmations.unknown());
  const metric = writeBack({
    view: METRIC_SETTINGS.set.response,
    stored({ metric }, { params }) {
      const device = deviceOf(params as { site: string; device: string });
      const view = metrics.list(device, () => true).find((each) => each.metric === metric);
      return view && { ...view, warnings: [] };
    },
    bodyOf(body, { settings }, stored) {
      if (settings === undefined) return body;
      const [{ virtual, ...given }, { formula, maxAgeMs, virtual: _, ...known } = {}] = [settings, stored?.settings];
      // What a profile gives, and the record repeats, does not become the device's own.
      const own =
        stored && site.state.settings.own(`${site.config.site}/${stored.device}`)?.settings.get(stored.metric);
      for (const [key, value] of Object.entries(stored?.settings ?? {}) as [keyof typeof given, unknown][])
        if (own?.[key] === undefined && given[key] === value) delete given[key];
      // The record's own `unit` is the one in force, which may come from the device.
      return {
        ...Object.fromEntries(Object.keys(known).map((key) => [key, null])),
        ...given,
        ...body,
        unit: given.unit ?? (known.unit && null),
        ...(!stored?.sinceMs && { storedUnits: true }),
      };
    },
  });
  const limitsOf = (device: string, name: string, user: string, storedUnits?: boolean, unit?: string | null) => ({
    limits: new TypedLimits(site, { user, storedUnits, devices: [device], unit }),
    known: site.devices.entry(device)?.settings?.[name] ?? {},
  });
  route(
    METRIC_SETTINGS.set,
    async ({ params, query, user, body: given }, request) => {
      const { formula, maxAgeMs, storedUnits, all, mayWait, offset, min, max, ...rest } = given;
      const body: SetRequest = rest;
      metrics.assertRevision(deviceOf(params), body.metric, query.revision);
      const { limits, known } = limitsOf(deviceOf(params), body.metric, user, storedUnits, body.unit);
      Object.assign(body, limits.setting(body.metric, { scale: body.scale, offset, min, max }, known));
      if (formula !== undefined) {
        const computed = {
          metric: body.metric,
          formula: limits.condition(formula, known.formula),
          ...(maxAgeMs && { maxAgeMs }),
        };
        const audit: Audit = (change) => auditedRequest(parts, request, { ...params, ...computed }, change);
        const added = await formulas.add(deviceOf(params), { ...computed, mayWait }, audit);
        if (Object.keys(body).length === 1) return added;
      } else if (maxAgeMs !== undefined) refuse('maxAgeMs needs a formula.');
      body.metric = await metrics.storedNameOf(deviceOf(params), body.metric);
      const { metric, sentIn, label } = body;
      if (all && !sentIn) refuse('Only the unit that a device sends can be set for all devices like it.');
      const group = all ? confirmations.groupOf(deviceOf(params)) : undefined;
      return metrics.set(
        deviceOf(params),
        body,
        (change) =>
          auditedRequest(
            parts,
            request,
            { ...params, ...(body as Act['details']), ...(group as Act['details']) },
            async () => {
              if (group && sentIn) await confirmations.confirm({ ...group, metric, sentIn, label: label ?? undefined });
              return change();
            },
          ),
        mayWait,
      );
    },
    metric,
  );
  route(
    METRIC_SETTINGS.add,
    ({ params, query, user, body: { storedUnits, mayWait, ...body } }, request) => {
      metrics.assertRevision(deviceOf(params), body.metric, query.revision);
      const { limits, known } = limitsOf(deviceOf(params), body.metric, user, storedUnits);
      body.formula = limits.condition(body.formula, known.formula);
      return formulas.add(deviceOf(params), { ...body, mayWait }, (change) =>
        auditedRequest(parts, request, { ...params, ...(body as Act['details']) }, change),
      );
    },
    metric,
  );
  route(METRIC_SETTINGS.remove, ({ params, query, body }, request) => {
    metrics.assertRevision(deviceOf(params), body.metric, query.revision);
    return formulas.remove(deviceOf(params), body.metric, (change) =>
      auditedRequest(parts, request, { ...params, ...body }, change),
    );
  });
}
