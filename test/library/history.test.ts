import { expect, it } from 'vitest';
import { LatticeError, phrase } from '../../core/base/errors/index.ts';
import { EXPORT } from '../../core/operations/export.ts';
import { history } from '../../library/history.ts';
import { servePages } from '../support/page-server.ts';

const { code, message, facts } = new LatticeError('USAGE', phrase`--from must be before --to.`);

it('names the options without dashes in an error', async () => {
  const event = { type: 'error', code, detail: message, facts };
  const apiUrl = await servePages({ [EXPORT.readings.path]: `${JSON.stringify(event)}\n` });
  await expect(history({ apiUrl, username: 'reader', password: 'secret' })).rejects.toMatchObject({
    code,
    message: 'from must be before to.',
  });
});
