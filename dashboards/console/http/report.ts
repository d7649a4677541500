import { createHash } from 'node:crypto';
import type { FastifyInstance } from 'fastify';
import { escapeHtml } from '../../../core/base/bytes/index.ts';
import { REPORT_STYLE, reportFileName, reportHtml } from '../../../core/history/report/index.ts';
import { REPORTS } from '../../../core/operations/reports.ts';
import type { GatewayClient } from '../feed/gateways.ts';
import { checked } from './checked.ts';
import { SCOPE } from './scopes.ts';

const SCRIPT = "document.querySelector('button').onclick = () => print()";
const hashOf = (text: string): string => `'sha256-${createHash('sha256').update(text).digest('base64')}'`;

/** Serves a device's monthly report as a standalone, printable page. Its links are relative, so they work behind a reverse proxy. */
export function reportRoute(app: FastifyInstance, gateways: Pick<GatewayClient, 'read'>): void {
  app.get('/record', SCOPE.filter, async (request, reply) => {
    const { download, ...query } = request.query as Record<string, string>;
    const report = await gateways.read(REPORTS.get, { query: checked(REPORTS.get.query, query) }, request.user?.scope);
    const policy = `default-src 'none'; style-src ${hashOf(REPORT_STYLE)}; script-src ${hashOf(SCRIPT)}; frame-ancestors 'none'`;
    reply.type('text/html; charset=utf-8').header('content-security-policy', policy);
    if (download)
      return reply
        .header('content-disposition', `attachment; filename="${reportFileName(report)}"`)
        .send(reportHtml(report));
    const back = query['site'] ? `?site=${encodeURIComponent(query['site'])}` : '';
    const toolbar = `<nav><button type="button">Print or save as PDF</button>
<a href="?${escapeHtml(String(new URLSearchParams({ ...query, download: '1' })))}">Download</a>
<a href="devices/${encodeURIComponent(report.device)}${back}">Back</a></nav><script>${SCRIPT}</script>`;
    return reportHtml(report, toolbar);
  });
}
