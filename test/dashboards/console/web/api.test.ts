import { expect, it, onTestFinished, vi } from 'vitest';
import { LatticeError, phrase } from '../../../../core/base/errors/index.ts';
import { request } from '../../../../dashboards/console/web/api.ts';
import { explain } from '../../../../dashboards/console/web/errors.ts';
import { runExport } from '../../../../dashboards/console/web/export.ts';

const { code, message, facts } = new LatticeError('USAGE', phrase`Choose another name${{ advice: ' with --name' }}.`);

function respondWith(body: object, status: number): void {
  onTestFinished(() => void vi.unstubAllGlobals());
  vi.stubGlobal('location', { pathname: '/' });
  vi.stubGlobal('fetch', async (url: string) =>
    url === '/api/session' ? Response.json({ csrfToken: 't' }) : new Response(`${JSON.stringify(body)}\n`, { status }),
  );
}

it('words a refused request from its facts', async () => {
  respondWith({ code, message, facts }, 400);
  expect(await request('/api/any').catch(explain)).toEqual({ text: 'Choose another name.' });
});

it('words a failed export from its facts', async () => {
  respondWith({ type: 'error', code, detail: message, facts }, 200);
  expect(await runExport({}, () => {}).catch(explain)).toEqual({ text: 'Choose another name.' });
});
