import { readdir, readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { startBroker } from '../support/harness.ts';
import { startProcess } from '../support/process.ts';
import { newFolder } from '../support/store.ts';
import { Consumer, publishMany } from './consumer.ts';

const MIB = 1_024 * 1_024;

async function segmentsOf(dataDir: string): Promise<string[]> {
  const names = await readdir(join(dataDir, 'journal'));
  return names.filter((name) => name.endsWith('.log')).map((name) => join(dataDir, 'journal', name));
}

async function corruptReading(dataDir: string, payload: string): Promise<void> {
  const [path] = (await segmentsOf(dataDir)) as [string];
  const bytes = await readFile(path);
  // Damage the last match: an earlier one can be a random packet id followed by a shorter payload, such as "2" and "50".
  bytes.write('!', bytes.lastIndexOf(payload));
  await writeFile(path, bytes);
}

it('epoch, cursors, counts and message identities survive SIGKILL and a clean restart', async () => {
  const folder = await newFolder();
  const parts = { journal: { bytesMax: 8 * MIB } };
  let broker = await startProcess(folder, parts);
  let consumer = await Consumer.at(broker.port);
  await publishMany(broker.port, 1_500, 1_000);
  await consumer.commitAll();
  const sent = await publishMany(broker.port, 300);
  const { epoch, shards } = await consumer.state();
  const before = await consumer.drain();
  expect(before.payloads).toEqual(sent);
  for (const signal of ['SIGKILL', 'SIGTERM'] as const) {
    await broker.end(signal);
    broker = await startProcess(folder, parts);
    consumer = await Consumer.at(broker.port);
    expect(await consumer.state()).toMatchObject({ epoch, shards });
    expect(await consumer.drain()).toEqual(before);
  }
});

it('keeps a backlog beyond the session queue limit, and trims it after the commit', async () => {
  const { port, dataDir } = await startBroker({
    journal: { bytesMax: 8 * MIB },
    limits: { sessionQueueMessagesMax: 10 },
  });
  const sent = await publishMany(port, 5_000, 1_000);
  const consumer = await Consumer.at(port);
  expect((await consumer.drain()).payloads).toEqual(sent);
  await consumer.commitAll();
  expect((await segmentsOf(dataDir)).length).toBeLessThanOrEqual(3);
  await publishMany(port, 1);
  expect(await consumer.drain()).toMatchObject({ payloads: ['0'], lost: 0 });
});

it('drops the oldest readings at the disk limit and counts them exactly, also after a restart', async () => {
  const parts = { journal: { bytesMax: 4 * MIB } };
  const first = await startBroker(parts);
  const sent = await publishMany(first.port, 7_000, 1_000);
  await first.stop();
  const consumer = await Consumer.at((await startBroker(parts, {}, first.dataDir)).port);
  const { lost, payloads } = await consumer.drain();
  expect(payloads.length).toBeGreaterThan(3_000);
  expect(lost).toBeGreaterThan(0);
  expect(payloads).toEqual(sent.slice(lost));
  expect((await consumer.state()).shards.reduce((sum, { oldest }) => sum + oldest, 0)).toBe(lost);
});

it.each(['SIGTERM', 'SIGKILL'] as const)(
  'reports a corrupt record after %s, by a count or a new epoch',
  async (signal) => {
    const folder = await newFolder();
    const first = await startProcess(folder);
    const { epoch } = await (await Consumer.at(first.port)).state();
    const sent = await publishMany(first.port, 500, 20);
    await first.end(signal);
    await corruptReading(join(folder, 'data'), sent[250] as string);
    const consumer = await Consumer.at((await startProcess(folder)).port);
    const { lost, payloads } = await consumer.drain();
    expect(payloads).not.toContain(sent[250]);
    expect(payloads).toEqual(expect.arrayContaining([...sent.slice(0, 200), ...sent.slice(300)]));
    if (signal === 'SIGTERM') expect(lost).toBe(sent.length - payloads.length);
    expect((await consumer.state()).epoch === epoch).toBe(signal === 'SIGTERM');
  },
);
