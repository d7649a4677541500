import { cpSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, it, onTestFinished } from 'vitest';
import { DAMAGES, type DamageKind, damageFile, filesByKind } from '../../cli/commands/chaos/damage.ts';
import { findingsOf } from '../../cli/offline/status/findings.ts';
import { fullStatus, statusText } from '../../cli/offline/status/status.ts';
import { messageOf } from '../../core/base/errors/index.ts';
import { seededRandom } from '../../core/base/random/index.ts';
import { connectTo } from '../compatibility/scenario.ts';
import { eventually } from '../support/eventually.ts';
import { TestClock, TestNode } from '../support/in-process/index.ts';
import { lattice, type TestMesh } from '../support/mesh.ts';
import { SEED } from '../support/seed.ts';
import { IS_FULL } from '../support/tier.ts';
import { accepted, lostData, type Recording, recordNode } from './recorded-node.ts';

/*
 * Flips and truncates every kind of file of a stopped node, and starts a copy of the node on the result. No damage may prevent
 * startup or change who can log in. Damage to a mirrored file, or one listed below, must lose nothing. Other files may lose data
 * if `status` then fails and names a command that accepts the loss. Each of those gets its own start, so that its report hides no
 * other loss.
 *
 * `npm run soak:damage` sets LATTICE_DAMAGE_SEEDS: that many seeds, with a start for each file. LATTICE_DAMAGE_ONLY picks files.
 */
const SOAK_SEEDS = Number(process.env['LATTICE_DAMAGE_SEEDS'] ?? 0);
const ONLY = new RegExp(process.env['LATTICE_DAMAGE_ONLY'] ?? '');
/** Files whose damage must lose nothing, because they are rebuilt at each start or from another file. */
const REDUNDANT = /(\.reserve|^mesh\.json|^gateway-#\/buffer\/.*|^store\/indexes\/.*)$/;
/** Data that no damage may lose. */
const PROTECTED = ['alert rules', 'labels', 'KV data', 'audit log', 'backup'];
const SETTLE_MS = 30_000;
const POLL_MS = 1_000;

interface Start {
  seed: number;
  damage: DamageKind;
  /** The files to damage, grouped by kind of file. One file of each group is damaged. */
  kinds: string[][];
  mayLose: boolean;
}

let recording: Recording;
beforeAll(async () => {
  recording = await recordNode();
});
afterAll(() => recording?.node.destroy());

function plan(): Start[] {
  const all = filesByKind(recording.node.dataDir);
  const groups = Map.groupBy(
    [...all].filter(([kind]) => ONLY.test(kind)),
    ([kind]) => {
      if (/(\.mirror|\.copy|end-mark)$/.test(kind)) return 'copies';
      return all.has(`${kind}.mirror`) || all.has(`${kind}.copy`) || REDUNDANT.test(kind) ? 'originals' : 'sole';
    },
  );
  return Array.from({ length: SOAK_SEEDS || 1 }, (_, at) => SEED + at).flatMap((seed) =>
    DAMAGES.flatMap((damage) =>
      [...groups].flatMap(([group, entries]) => {
        const kinds = entries.map(([, files]) => files);
        const mayLose = group === 'sole';
        const batches = mayLose || SOAK_SEEDS > 0 ? kinds.map((files) => [files]) : [kinds];
        return batches.map((batch) => ({ seed, damage, kinds: batch, mayLose }));
      }),
    ),
  );
}

/** Resolves with a description of the outcome. */
async function check(node: TestMesh, mayLose: boolean): Promise<string> {
  const { valid, revoked } = recording;
  await node.launch();
  expect(await accepted(node, revoked), 'revoked logins').toEqual([]);
  expect(await accepted(node, valid), 'valid logins').toEqual(valid.map(({ username }) => username));
  const reported = await eventually(
    async () => {
      const lost = await lostData(node, recording);
      const status = await fullStatus(node.dataDir);
      const about = `lost: ${lost.join(', ')}\n${statusText(status)}\n`;
      if (lost.length === 0 && status.closed) return undefined;
      expect(mayLose, about).toBe(true);
      expect(
        lost.filter((name) => PROTECTED.includes(name)),
        about,
      ).toEqual([]);
      // Check that nothing is queued: readings in flight also fail `status`, but only a lasting fault makes it suggest a command.
      expect([status.closed, status.delivery?.counts.queued], about).toEqual([false, 0]);
      expect(statusText(status), about).toMatch(/lattice gap ack/);
      return `lost ${lost.join(', ') || 'nothing that is checked'}; ${findingsOf(status).join(' ')}`;
    },
    SETTLE_MS,
    POLL_MS,
  );
  if (reported === undefined) return 'healed';
  await eventually(
    async () => {
      await lattice('gap', 'ack', '--all', '--data', node.dataDir);
      const status = await fullStatus(node.dataDir);
      expect(status.closed, `after the acknowledgement:\n${statusText(status)}\n`).toBe(true);
    },
    SETTLE_MS,
    POLL_MS,
  );
  return reported;
}

async function copyOfNode(): Promise<TestMesh> {
  const node = await TestNode.prepare();
  cpSync(recording.node.dataDir, node.dataDir, { recursive: true, preserveTimestamps: true });
  return node;
}

/** Resolves with the failure, if any. */
async function run({ seed, damage, kinds, mayLose }: Start): Promise<string | undefined> {
  const node = await copyOfNode();
  const done = kinds.map((files) => {
    const random = seededRandom(`${seed} ${damage} ${files[0]}`);
    // With the default seed, damage the last file: a log's newest segment has the records that are still needed.
    const file = (seed === SEED ? files.at(-1) : files[random.below(files.length)]) as string;
    return `${file}: ${damageFile(join(node.dataDir, file), damage, random)}`;
  });
  const clock = TestClock.install();
  try {
    const outcome = await check(node, mayLose);
    if (SOAK_SEEDS > 0 || process.env['LATTICE_DAMAGE_ONLY'])
      console.log(`seed ${seed}, ${done.join('; ')}: ${outcome}`);
    return undefined;
  } catch (error) {
    return `seed ${seed}, ${done.join('; ')}\n${messageOf(error)}`;
  } finally {
    await node.destroy().finally(() => clock.uninstall());
  }
}

it('records data of every kind', () => {
  for (const [name, value] of Object.entries(recording.data)) {
    expect(JSON.stringify(value), name).not.toMatch(/^(\[\]|\{\}|false|null)$/);
    expect(value, name).toBeDefined();
  }
  const kinds = [...filesByKind(recording.node.dataDir).keys()];
  expect(kinds).toEqual(expect.arrayContaining(['broker-#/checkpoint', 'gateway-#/consensus/snapshot']));
});

it(
  'never widens access, and loses no data while `status` succeeds',
  async () => {
    // Outside `test:full`, one file of those that may lose data stands for the rest, with each kind of damage.
    const isSampled = ({ mayLose, kinds }: Start): boolean => !mayLose || /broker-\d+\/journal\//.test(kinds.join());
    const starts = plan().filter(
      (start) => IS_FULL || SOAK_SEEDS > 0 || process.env['LATTICE_DAMAGE_ONLY'] || isSampled(start),
    );
    expect(starts.length).toBeGreaterThan(0);
    if (!process.env['LATTICE_DAMAGE_ONLY']) expect(starts.some(({ mayLose }) => mayLose)).toBe(true);
    const failures: string[] = [];
    for (const start of starts) {
      const failure = await run(start);
      if (failure === undefined) continue;
      // Log at once, since a soak run takes long.
      console.error(failure);
      failures.push(failure);
    }
    expect(failures).toEqual([]);
  },
  900_000 * (SOAK_SEEDS * 5 || 1),
);

it('keeps alerts and backups working when a Raft record is damaged in both copies', async () => {
  const node = await copyOfNode();
  const clock = TestClock.install();
  onTestFinished(() => node.destroy().finally(() => clock.uninstall()));
  for (const suffix of ['', '.mirror']) {
    const path = join(node.dataDir, `gateway-1/consensus/log/00000000000000000000.log${suffix}`);
    const bytes = readFileSync(path);
    bytes[bytes.indexOf('Cold room')]! ^= 1;
    writeFileSync(path, bytes);
  }
  await node.launch();
  await eventually(async () => expect(await lostData(node, recording)).toEqual(['labels']), SETTLE_MS, POLL_MS);
  const status = await lattice('status', '--data', node.dataDir);
  expect(status).toMatchObject({ code: 1, stdout: expect.stringMatching(/Lost: 1 of .*lattice gap ack damage/) });

  const { username, password } = node.endpoints;
  const { client, messages } = await connectTo(node, { username, password });
  onTestFinished(() => client.endAsync(true));
  await client.subscribeAsync('lattice/alerts/home/freezer');
  await client.publishAsync('mesh/v1/home/freezer-1/state', '{"temperature":3}', { qos: 1 });
  await eventually(() => expect(messages.map(({ payload }) => payload).join()).toContain('freezer-1'));
  await lattice('gap', 'ack', 'damage', '--data', node.dataDir);
  await eventually(async () => expect((await fullStatus(node.dataDir)).closed).toBe(true), SETTLE_MS, POLL_MS);
});
