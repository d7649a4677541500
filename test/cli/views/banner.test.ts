import { expect, it, onTestFinished, vi } from 'vitest';
import { banner } from '../../../cli/views/banner.ts';

it("tells the service's user how to read its log and to stop it", () => {
  const dataDir = '/var/lib/lattice';
  vi.stubEnv('LATTICE_SERVICE_DATA', dataDir);
  vi.spyOn(process, 'getuid').mockReturnValue(0);
  onTestFinished(() => void vi.unstubAllEnvs().restoreAllMocks());
  const url = 'http://127.0.0.1:8080';
  const site = { site: 'home', username: 'operator', password: 'secret', brokers: [], gateways: [], nodes: [] };
  const addresses = { listen: '0.0.0.0', floatingAddress: '192.0.2.1', console: url, store: { url } };
  const text = banner({ ...site, ...addresses, dataDir } as never, { isService: true });
  expect(text).toMatch(/journalctl -u lattice.*node: sudo lattice service install.*systemctl stop lattice/s);
  expect(text).not.toContain('Ctrl-C');
});
