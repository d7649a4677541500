import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { request } from 'node:https';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { json } from 'node:stream/consumers';
import { connectAsync } from 'mqtt';
import { onTestFinished } from 'vitest';
import { parse } from 'yaml';
import { BOOT_FILES } from '../../../firmware-shim/flash/pi-image.ts';
import type { TestNode } from '../../../support/in-process/index.ts';
import { direct, type User } from '../tokens/support.ts';

export function temporaryFolder(): string {
  const folder = mkdtempSync(join(tmpdir(), 'lattice-fleet-'));
  onTestFinished(() => rmSync(folder, { recursive: true, force: true }));
  return folder;
}

/** Runs `lattice flash` for this node's site. Resolves with its output. */
export function flash(node: TestNode, ...args: string[]) {
  const root = temporaryFolder();
  const [binary, broker] = [join(root, 'node'), `mqtt://127.0.0.1:${node.endpoints.brokers[0]!.port}`];
  writeFileSync(binary, `${'\x7fELF'.padEnd(18)}\xb7\0`, 'latin1');
  return node.cli('flash', ...args, '--broker', broker, '--node-binary', binary, '--cache', root, '--json');
}

/** Runs `lattice flash` on a new boot partition. */
export async function flashCard(node: TestNode, ...args: string[]) {
  const boot = temporaryFolder();
  for (const [name, text] of Object.entries(BOOT_FILES.firstrun)) writeFileSync(join(boot, name), text);
  return {
    boot,
    printed: JSON.parse(await flash(node, boot, ...args)),
    config: () => parse(readFileSync(join(boot, 'lattice/shim.yaml'), 'utf8')),
  };
}

export async function newToken(node: TestNode, body = {}, user: User = node.endpoints) {
  const given = { fleet: 'gh', devicesMax: 5, ttlMs: 3_600_000, ...body };
  return (await direct(node, user, 'POST /enrolment-tokens', given)).body;
}

/** Asks as a Pi does. Resolves with the response's body. */
export function ask(
  { endpoints }: TestNode,
  token: string,
  serial: string,
  secret = 'the secret of this Pi',
): Promise<Record<string, string>> {
  const url = `${endpoints.gateways[0]!.http.replace('http:', 'https:')}/enrol`;
  const options = { ca: endpoints.ca, agent: false, method: 'POST', headers: { 'content-type': 'application/json' } };
  return new Promise((resolve, reject) =>
    request(url, options, (response) => resolve(json(response) as Promise<Record<string, string>>))
      .on('error', reject)
      .end(JSON.stringify({ token, serial, secret })),
  );
}

export function logsIn({ endpoints }: TestNode, username: string, password: string): Promise<boolean> {
  return connectAsync(`mqtt://127.0.0.1:${endpoints.brokers[0]!.port}`, {
    username,
    password,
    reconnectPeriod: 0,
  }).then(
    (client) => client.endAsync().then(() => true),
    (error) => (/refused/.test(error.message) ? false : Promise.reject(error)),
  );
}

export const waitingAt = async (node: TestNode): Promise<string[]> =>
  (await node.json('device waiting')).waiting.map(({ device }: { device: string }) => device).sort();
