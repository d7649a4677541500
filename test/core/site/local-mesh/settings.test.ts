import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, it } from 'vitest';
import { type ProcessConfig, withSettings } from '../../../../core/site/local-mesh/index.ts';

let directory: string;
beforeEach(() => {
  directory = mkdtempSync(join(tmpdir(), 'lattice-settings-'));
});
afterEach(() => rmSync(directory, { recursive: true, force: true }));

const CONFIGS: ProcessConfig[] = ['gateway-1', 'gateway-2'].map((name) => ({
  name,
  kind: 'gateway',
  config: { id: name, members: ['gateway-1', 'gateway-2'], buffer: { wear: 'none' } },
}));
const settle = (text: string): unknown[] => {
  writeFileSync(join(directory, 'settings.yaml'), text);
  return withSettings(directory, CONFIGS).map(({ config }) => config);
};

it('leaves configurations as they are without a file', () => {
  expect(withSettings(directory, CONFIGS)).toEqual(CONFIGS);
});

it('merges the settings for a kind of process, then those for one by name', () => {
  const text = 'gateway: { buffer: { atBound: thin }, members: [a] }\ngateway-2: { buffer: { atBound: reject } }';
  expect(settle(text)).toEqual([
    { id: 'gateway-1', members: ['a'], buffer: { wear: 'none', atBound: 'thin' } },
    { id: 'gateway-2', members: ['a'], buffer: { wear: 'none', atBound: 'reject' } },
  ]);
});

it('a group that names another driver replaces the former', () => {
  const agreement = { driver: 'etcd', endpoints: ['http://127.0.0.1:2379'] };
  const raft = { driver: 'raft', listen: { port: 1 }, members: [] };
  const configs = CONFIGS.map((process) => ({ ...process, config: { agreement: raft } }));
  writeFileSync(join(directory, 'settings.yaml'), `gateway: { agreement: ${JSON.stringify(agreement)} }`);
  expect(withSettings(directory, configs).map(({ config }) => config)).toEqual([{ agreement }, { agreement }]);
  writeFileSync(join(directory, 'settings.yaml'), 'gateway: { agreement: { driver: raft, leaseReads: true } }');
  expect(withSettings(directory, configs)[0]?.config).toEqual({ agreement: { ...raft, leaseReads: true } });
});

it.each([
  ['gatewy: { a: 1 }', 'unknown section gatewy; expected one of gateway, gateway-1, gateway-2'],
  ['gateway: 7', 'gateway'],
  ['gateway: {', 'settings.yaml'],
])('reports what is wrong with %s', (text, message) => {
  expect(() => settle(text)).toThrow(expect.objectContaining({ code: 'CONFIG_INVALID' }));
  expect(() => settle(text)).toThrow(message);
});
