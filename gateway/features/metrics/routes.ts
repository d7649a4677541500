import type { FastifyInstance } from 'fastify';
import { LatticeError } from '../../../core/errors/index.ts';
import { METRIC_SETTINGS } from '../../../core/operations/metrics.ts';
import { type AuditParts, auditedRequest } from '../../api/audit.ts';
import { router } from '../../api/router.ts';
import type { Act } from '../../cluster/audit-log/index.ts';
import type { SiteFormulas } from './site-formulas.ts';
import type { SiteMetrics } from './site-metrics.ts';

export function metricRoutes(
  app: FastifyInstance,
  deviceOf: (params: { site: string; device: string }) => string,
  { metrics, formulas }: { metrics: SiteMetrics; formulas: SiteFormulas },
  parts: AuditParts,
): void {
  const route = router(app, {
    invalid: ({ issues }) =>
      new LatticeError(
        'USAGE',
        issues.map(({ path, message }) => `${path.join('.') || 'request'}: ${message}.`).join(' '),
      ),
  });
  route(METRIC_SETTINGS.list, async ({ query: { device }, sees }) => {
    const imported = await metrics.listImported(device, sees);
    if (device && imported) return imported;
    const names = new Set(imported?.map((view) => view.device));
    const others = metrics.list(device, sees).filter((view) => !names.has(view.device));
    return others.map((view) => formulas.explain(view)).concat(imported ?? []);
  });
  route(METRIC_SETTINGS.set, async ({ params, body }, request) => {
    body.metric = await metrics.storedNameOf(deviceOf(params), body.metric);
    const changed = await metrics.set(deviceOf(params), body, (change) =>
      auditedRequest(parts, request, { ...params, ...(body as Act['details']) }, change),
    );
    return formulas.withReaders(changed, body);
  });
  route(METRIC_SETTINGS.add, ({ params, body }, request) =>
    formulas.add(deviceOf(params), body, (change) => auditedRequest(parts, request, { ...params, ...body }, change)),
  );
  route(METRIC_SETTINGS.remove, ({ params, body }, request) =>
    formulas.remove(deviceOf(params), body.metric, (change) =>
      auditedRequest(parts, request, { ...params, ...body }, change),
    ),
  );
}
