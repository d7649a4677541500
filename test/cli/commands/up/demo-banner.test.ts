import { resolve } from 'node:path';
import { afterEach, beforeEach, expect, it, vi } from 'vitest';
import { demoBanner } from '../../../../cli/commands/up/demo-banner.ts';
import type { Endpoints } from '../../../../core/site/local-mesh/index.ts';

const SECRET = 'x'.repeat(22);
const DEMO: Endpoints = {
  ready: true,
  site: 'home',
  dataDir: resolve('.lattice'),
  brokers: Array.from({ length: 8 }, (_, n) => ({
    id: `broker-${n}`,
    host: '127.0.0.1',
    port: 21_000 + n,
    wsPort: 21_010 + n,
    pid: 1,
  })),
  gateways: [],
  store: { url: 'http://127.0.0.1:21020', db: 'lattice', pid: 1 },
  console: `http://127.0.0.1:21021/?token=${SECRET}`,
  username: 'operator',
  password: SECRET,
  reader: { username: 'reader', password: SECRET },
};
const OPEN = { listen: '0.0.0.0', deviceHosts: ['192.168.100.100'] };
const { argv } = process;

beforeEach(() => {
  process.argv = ['node', resolve('bin/lattice.js')];
  vi.stubEnv('PATH', '');
  vi.stubEnv('INIT_CWD', process.cwd());
});
afterEach(() => {
  process.argv = argv;
  vi.unstubAllEnvs();
});

it.each([{}, OPEN, { dataDir: '/tmp/mesh' }, { ...OPEN, dataDir: '/a long/folder'.repeat(8) }])(
  'fits 80 by 24 with the live counts, and leads to the four uses and chaos: %j',
  (changes) => {
    const text = demoBanner({ ...DEMO, ...changes }, 21_000, true);
    expect(text.replace(/.{80}(?=.)/g, '$&\n').split('\n').length).toBeLessThanOrEqual(23);
    expect(text).toMatch(/\?token=.* sim .* flash .* grafana .* sub .* chaos /s);
  },
);

it('keeps the link and the passwords out of a log', () => {
  const text = demoBanner(DEMO, undefined, false);
  expect(text).not.toContain(SECRET);
  expect(text).toContain('lattice.js credentials');
});

it('passes the folder and the ports to the commands that take them', () => {
  const text = demoBanner({ ...DEMO, dataDir: '/my mesh' }, 21_000);
  const commands = text.match(/\.\/bin\/lattice\.js .*/g) ?? [];
  expect(commands.filter((line) => !line.endsWith(" --data '/my mesh'"))).toEqual([
    './bin/lattice.js chaos --show election',
  ]);
  expect(text).toContain('serve --listen 0.0.0.0 --port-base 21000');
});

it('shows the LAN address of an open demo, and warns of plaintext', () => {
  const text = demoBanner({ ...DEMO, ...OPEN });
  expect(text).not.toContain('127.0.0.1');
  expect(text).toContain('unencrypted');
  expect(text).not.toContain('http://');
});
