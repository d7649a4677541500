import type { FastifyInstance } from 'fastify';
import { escapeHtml } from '../../../core/base/bytes/index.ts';
import { TRIAL_NOTICE } from '../../../core/site/trial/index.ts';

/** Adds the public URL's path to a page's URLs, and writes that path and the public URL into the page for web/base.ts. */
export function rebaseHtml(html: string, base: string, publicUrl: string): string {
  return html
    .replace(/ (href|src|action)="(?=\/)/g, (attribute) => attribute + escapeHtml(base))
    .replace('<html', () => `<html data-base="${escapeHtml(base)}" data-public-url="${escapeHtml(publicUrl)}"`);
}

/** Puts the notice at the top of every page, including the login, shared boards and reports. */
export function addTrialNotice(app: FastifyInstance): void {
  // A real site may have this address before or afterwards, so the browser must not reuse a cached page.
  app.addHook('onRequest', async ({ headers }) => void delete headers['if-none-match']);
  app.addHook('onSend', async (_request, reply, payload) => {
    if (typeof payload !== 'string' || !String(reply.getHeader('content-type')).startsWith('text/html')) return payload;
    reply.removeHeader('etag');
    return payload.replace(/<body[^>]*>|(?=<(nav|main|h1)\b)/, `$&<aside class="trial">${TRIAL_NOTICE}</aside>`);
  });
}

/**
 * A self-contained error page. It links no stylesheet, since the error may be an unconfigured reverse proxy, and the request for the
 * stylesheet would then fail too.
 */
export function errorPage(message: string): string {
  return `<!doctype html><html lang="en"><meta name="viewport" content="width=device-width, initial-scale=1" />
<meta name="color-scheme" content="light dark" /><title>Lattice</title>
<main><h1>Lattice cannot show this page</h1><p role="alert">${escapeHtml(message)}</p></main></html>`;
}
