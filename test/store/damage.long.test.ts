import { cpSync, renameSync, rmSync, statSync, truncateSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { fullStatus } from '../../cli/offline/status/status.ts';
import { basicAuthHeader } from '../../core/auth/index.ts';
import { TestNode } from '../support/in-process/index.ts';
import { lattice } from '../support/mesh.ts';
import { chunkFiles, flipBit, spoilFirstChunk } from './damage-support.ts';
import { expectBalanced, publishReadings, READINGS, select, storeFolder } from './served-readings.ts';

let node: TestNode;
let left: number;

const command = (...args: string[]): ReturnType<typeof lattice> => lattice(...args, '--data', node.dataDir);
const largestFile = (): string => chunkFiles(storeFolder(node))[0] as string;

async function restart(harm: () => unknown): Promise<void> {
  await node.interrupt();
  harm();
  await node.up();
}

async function consoleText(path: string): Promise<string> {
  const { console: page, username, password } = node.endpoints;
  const headers = { authorization: basicAuthHeader(username, password) };
  return (await fetch(new URL(path, page), { headers })).text();
}

beforeAll(async () => {
  node = await TestNode.start();
  await publishReadings(node);
  await expectBalanced(node);
  expect((await command('store', 'check')).code).toBe(0);
});
afterAll(() => node?.destroy());

it('loses nothing to a flipped bit and a truncated index', async () => {
  await restart(() => {
    flipBit(largestFile(), 8 * 100);
    truncateSync(largestFile(), statSync(largestFile()).size - 100);
  });
  expect(await select(node)).toEqual({ rows: READINGS, warnings: [] });
  expect((await command('store', 'check')).code).toBe(0);
});

it('reports a corrupt chunk before any query, and warns only the queries that touch it', async () => {
  await restart(() => {
    cpSync(storeFolder(node), join(node.dataDir, 'saved'), { recursive: true });
    left = READINGS - spoilFirstChunk(largestFile());
  });
  const named =
    /has lost data: .*\d+ points of lattice.autogen \(reading,device=tank-\d.* from 20.*lattice gap ack damage/;
  expect(await consoleText('/api/mesh')).toMatch(named);
  expect(await command('doctor')).toMatchObject({ code: 1, stdout: expect.stringMatching(named) });
  expect(await command('store', 'check')).toMatchObject({ code: 1, stderr: expect.stringMatching(named) });
  expect(await fullStatus(node.dataDir)).toMatchObject({
    closed: false,
    storeProblems: [expect.stringMatching(named)],
  });
  expect(left).toBeGreaterThan(0.9 * READINGS);
  const all = await select(node);
  expect(all).toEqual({ rows: left, warnings: [expect.stringContaining('is damaged')] });
  const device = /device=(tank-\d)/.exec(all.warnings[0] as string)?.[1];
  expect(await consoleText(`/api/history?device=${device}&metric=level&sinceMs=86400000`)).toContain('is damaged');
  expect((await select(node, 'WHERE time > now() + 1h')).warnings).toEqual([]);
});

it('passes again once the store is restored from a copy', async () => {
  await restart(() => {
    const folder = storeFolder(node);
    rmSync(folder, { recursive: true });
    renameSync(join(node.dataDir, 'saved'), folder);
  });
  expect(await select(node)).toEqual({ rows: READINGS, warnings: [] });
  await expectBalanced(node);
});

it('fails `status` until the loss is accepted', async () => {
  await restart(() => {
    left = READINGS - spoilFirstChunk(largestFile());
  });
  expect(await command('status')).toMatchObject({ code: 1, stdout: expect.stringContaining('has lost data') });
  expect(await command('gap', 'ack', 'damage')).toMatchObject({ code: 0 });
  expect(await select(node)).toEqual({ rows: left, warnings: [] });
  expect((await command('store', 'check')).code).toBe(0);
  await expectBalanced(node);
});
