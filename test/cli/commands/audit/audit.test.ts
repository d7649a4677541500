import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { expect, onTestFinished, test, vi } from 'vitest';
import { auditList } from '../../../../cli/commands/audit/audit.ts';
import { freePort } from '../../../support/free-port.ts';

/** Starts a fake gateway and returns its URL. Without `answer` it never responds, like a paused process. */
async function gateway(answer?: string): Promise<string> {
  const server = createServer((_request, response) => {
    if (answer !== undefined) response.end(answer);
  });
  server.listen(0, '127.0.0.1');
  await once(server, 'listening');
  onTestFinished(() => {
    server.closeAllConnections();
    server.close();
  });
  return `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
}

test('the audit log is read from another gateway while the first ones are dead or hung', async () => {
  vi.stubEnv('LATTICE_USERNAME', 'operator');
  vi.stubEnv('LATTICE_PASSWORD', 'a word');
  const write = vi.spyOn(process.stdout, 'write').mockReturnValue(true);
  onTestFinished(() => {
    write.mockRestore();
    vi.unstubAllEnvs();
  });
  const gateways = [`http://127.0.0.1:${await freePort()}`, await gateway(), await gateway('the ledger\n')];
  expect(await auditList({ data: 'none', json: true, gateway: gateways })).toBe(0);
  expect(write).toHaveBeenCalledWith('the ledger\n');
});
