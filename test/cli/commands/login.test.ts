import type { Command } from 'commander';
import { expect, it } from 'vitest';
import { followsContext } from '../../../cli/commands/login/command.ts';
import { createProgram } from '../../../cli/program.ts';
import { remoteEndpoints, siteDescriptionSchema } from '../../../core/site/local-mesh/index.ts';
import { REMOTE_COMMANDS } from '../../support/remote-commands.ts';

function remoteCommands({ commands }: Command, path = ''): string[] {
  return commands.flatMap((command) => {
    const own = `${path}${command.name()} `;
    return [...(followsContext(command) ? [own] : []), ...remoteCommands(command, own)];
  });
}

it('has a row in REMOTE_COMMANDS for every command that follows the context', () => {
  // Skip `decode` and `detect`, which only read the context's settings, and `key rotate`, which key-rotation.long.test.ts covers.
  const commands = remoteCommands(createProgram('')).filter((name) => !/^(decode|detect|key rotate) /.test(name));
  expect(commands).toContain('device add ');
  expect(commands.filter((name) => !REMOTE_COMMANDS.some(([line]) => `${line} `.startsWith(name)))).toEqual([]);
});

it("replaces loopback with the responding host, and passes on none of the node's secrets", () => {
  const description = siteDescriptionSchema.parse({
    site: 'home',
    gateway: 'gateway-2',
    hasLeader: true,
    settings: {},
    password: 'secret',
    console: '/?token=secret',
    reader: { username: 'reader', password: 'secret' },
    brokers: ['north.example', '127.0.0.1'].map((host) => ({ id: host, host, port: 1883, wsPort: 9001 })),
    gateways: [
      { id: 'gateway-1', http: 'http://north.example:8181' },
      { id: 'gateway-2', http: 'http://127.0.0.1:8181' },
    ],
    store: { url: 'http://127.0.0.1:8086', db: 'lattice' },
    nodes: [{ name: 'node-2', url: 'https://127.0.0.1:7443' }],
  });
  expect(JSON.stringify(description)).not.toContain('secret');
  expect(
    remoteEndpoints(description, 'http://[fd00::2]:8181', { username: '', password: '', dataDir: '' }),
  ).toMatchObject({
    brokers: [{ host: 'fd00::2' }, { host: 'north.example' }],
    gateways: [{ http: 'http://[fd00::2]:8181' }, { http: 'http://north.example:8181' }],
    store: { url: 'http://[fd00::2]:8086' },
    nodes: [{ url: 'https://[fd00::2]:7443' }],
  });
});
