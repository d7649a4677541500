import type { FastifyInstance } from 'fastify';
import { LatticeError, schemaFacts } from '../../../core/errors/index.ts';
import { METRIC_SETTINGS } from '../../../core/operations/metrics.ts';
import { type AuditParts, auditedRequest } from '../../api/audit.ts';
import { router } from '../../api/router.ts';
import { writeBack } from '../../api/write-back.ts';
import type { Act } from '../../cluster/audit-log/index.ts';
import type { SiteFormulas } from './site-formulas.ts';
import { type Audit, refuse, type SiteMetrics } from './site-metrics.ts';

export function metricRoutes(
  app: FastifyInstance,
  deviceOf: (params: { site: string; device: string }) => string,
  { metrics, formulas }: { metrics: SiteMetrics; formulas: SiteFormulas },
  parts: AuditParts,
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
    const imported = await metrics.listImported(device, sees);
    if (device && imported) return imported;
    const names = new Set(imported?.map((view) => view.device));
    const others = metrics.list(device, sees).filter((view) => !names.has(view.device));
    return others.map((view) => formulas.explain(view)).concat(imported ?? []);
  });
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
      // The record's own `unit` is the one in force, which may come from the device.
      return {
        ...Object.fromEntries(Object.keys(known).map((key) => [key, null])),
        ...given,
        ...body,
        unit: given.unit ?? (known.unit && null),
      };
    },
  });
  route(
    METRIC_SETTINGS.set,
    async ({ params, body: { formula, maxAgeMs, ...body } }, request) => {
      if (formula !== undefined) {
        const computed = { metric: body.metric, formula, ...(maxAgeMs && { maxAgeMs }) };
        const audit: Audit = (change) => auditedRequest(parts, request, { ...params, ...computed }, change);
        const added = await formulas.add(deviceOf(params), computed, audit);
        if (Object.keys(body).length === 1) return added;
      } else if (maxAgeMs !== undefined) refuse('maxAgeMs needs a formula.');
      body.metric = await metrics.storedNameOf(deviceOf(params), body.metric);
      const changed = await metrics.set(deviceOf(params), body, (change) =>
        auditedRequest(parts, request, { ...params, ...(body as Act['details']) }, change),
      );
      return formulas.withReaders(changed, body);
    },
    metric,
  );
  route(
    METRIC_SETTINGS.add,
    ({ params, body }, request) =>
      formulas.add(deviceOf(params), body, (change) => auditedRequest(parts, request, { ...params, ...body }, change)),
    metric,
  );
  route(METRIC_SETTINGS.remove, ({ params, body }, request) =>
    formulas.remove(deviceOf(params), body.metric, (change) =>
      auditedRequest(parts, request, { ...params, ...body }, change),
    ),
  );
}
