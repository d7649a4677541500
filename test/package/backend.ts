import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { cpSync, mkdirSync, mkdtempSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { DatabaseSync } from 'node:sqlite';
import { beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import { queryStore } from '../../core/site/local-mesh/store-query.ts';
import { connect } from '../../library/index.ts';
import { kill } from '../server/served-node.ts';
import { eventually } from '../support/eventually.ts';
import { runAsUser } from '../support/installed-package.ts';
import { ROOT, TestMesh } from '../support/mesh.ts';

const WAIT_MS = 120_000;
const codeOf = (page: string): string => /```ts\n(.*?)```/s.exec(readFileSync(join(ROOT, page), 'utf8'))![1]!;

interface Replica {
  child: ChildProcess;
  output: string;
}

/** Runs the program of docs/backend.md on the package that is installed in `project`, against nodes of that package. */
export function describeBackend(project: string, executable: () => string): void {
  const source = join(project, 'backend');

  async function startNodes(count: number, ack: string): Promise<TestMesh[]> {
    const nodes: TestMesh[] = [];
    while (nodes.length < count) {
      const node = Object.assign(await TestMesh.prepare(), { command: 'serve', entry: executable() });
      onTestFinished(() =>
        kill(node)
          .catch(() => {})
          .then(() => node.destroy()),
      );
      await node.up(...(nodes[0] ? ['--join', (await nodes[0].json('token create')).token] : ['--ack', ack]));
      nodes.push(node);
    }
    return nodes;
  }

  /** A site with two replicas of the backend, and a device that keeps sending numbered readings, every fifth of them an hour late. */
  async function start(count: number, ack: string) {
    const folder = mkdtempSync(join(source, 'run-'));
    const nodes = await startNodes(count, ack);
    const login = await eventually(
      async () => {
        expect((await nodes[0]!.json('gateway list')).members.filter(({ role }) => role === 'voter')).toHaveLength(
          count,
        );
        return nodes[0]!.json('user add warehouse --role reader --prefix warehouse/ --all-urls');
      },
      WAIT_MS,
      500,
    );
    writeFileSync(join(folder, 'login.json'), JSON.stringify(login));

    const device = await connect({ ...(await nodes[0]!.json('device add hive')), dataDir: join(folder, 'hive') });
    const [startMs, records] = [Date.now() - 60_000, [] as Promise<void>[]];
    const timer = setInterval(() => {
      const number = records.length;
      records.push(device.record({ number }, startMs + number - (number % 5 === 0 ? 3_600_000 : 0)));
    }, 50);
    onTestFinished(async () => {
      clearInterval(timer);
      await device.close({ timeoutMs: 0 });
    });

    const replicas = new Set<Replica>();
    const addReplica = (): void => {
      const env = { ...process.env, LATTICE_LOGIN: 'login.json' };
      const replica = { child: spawn(process.execPath, ['../backend.ts'], { cwd: folder, env }), output: '' };
      for (const stream of [replica.child.stdout, replica.child.stderr])
        stream.on('data', (data) => (replica.output += data));
      onTestFinished(() => void replica.child.kill('SIGKILL'));
      replicas.add(replica);
    };
    const select = (sql: string) => {
      using db = new DatabaseSync(join(folder, 'warehouse.db'), { readOnly: true, timeout: 10_000 });
      return db.prepare(sql).all();
    };
    const outputs = (): string => [...replicas].map(({ output }) => output).join('\n---\n');
    /** Waits until a reading that is recorded from now on has been copied, and returns the replica that leads. */
    const copying = (): Promise<Replica> => {
      const next = records.length;
      return eventually(
        () => {
          expect(select("SELECT max(data ->> 'number') AS last FROM readings")[0]!.last, outputs()).toBeGreaterThan(
            next,
          );
          const [{ token }] = select('SELECT token FROM progress');
          const leader = [...replicas].find(({ output }) => output.includes(`Leading with token ${token}\n`));
          expect(leader, outputs()).toBeDefined();
          return leader!;
        },
        WAIT_MS,
        200,
      );
    };
    const replaceLeader = async (): Promise<void> => {
      const leader = await copying();
      leader.child.kill('SIGKILL');
      replicas.delete(leader);
      addReplica();
    };
    /** The leader wakes up after its successor has begun. It is not paused while it has the database's lock, which would block all. */
    const pauseLeader = async (): Promise<void> => {
      const paused = await copying();
      {
        using db = new DatabaseSync(join(folder, 'warehouse.db'), { timeout: 10_000 });
        db.exec('BEGIN EXCLUSIVE');
        paused.child.kill('SIGSTOP');
        await eventually(() => expect(readFileSync(`/proc/${paused.child.pid}/stat`, 'utf8')).toMatch(/\) T /));
      }
      expect(await copying()).not.toBe(paused);
      paused.child.kill('SIGCONT');
    };
    const expectEqualToStore = async (): Promise<void> => {
      await copying();
      clearInterval(timer);
      await Promise.all(records);
      await eventually(
        async () => {
          const [series] = await queryStore(nodes[0]!.endpoints, 'SELECT number FROM reading');
          const stored = series!.values.map(([time, number]) => ({
            device: 'hive',
            time_ms: new Date(time).getTime(),
            number,
          }));
          expect(stored.map(({ number }) => number).sort((a, b) => a - b)).toEqual(records.map((_, at) => at));
          expect(select("SELECT device, time_ms, data ->> 'number' AS number FROM readings ORDER BY time_ms")).toEqual(
            stored,
          );
        },
        WAIT_MS,
        500,
      );
      // No replica has failed or been told of a loss, and each ends cleanly.
      for (const { child, output } of replicas) {
        expect(output).toMatch(/^(Leading with token \d+\n)*$/);
        child.kill('SIGTERM');
        expect(await once(child, 'exit'), outputs()).toEqual([0, null]);
      }
    };
    addReplica();
    addReplica();
    return { nodes, copying, replaceLeader, pauseLeader, expectEqualToStore };
  }

  describe("the manual's backend", () => {
    beforeAll(() => {
      mkdirSync(join(source, 'node_modules'), { recursive: true });
      symlinkSync(join(ROOT, 'node_modules/@types'), join(source, 'node_modules/@types'));
      writeFileSync(join(source, 'package.json'), '{ "type": "module" }');
      writeFileSync(join(source, 'backend.ts'), codeOf('docs/backend.md'));
    });

    test("passes tsc, as do the client's examples", async () => {
      writeFileSync(join(source, 'readme.ts'), codeOf('README.md'));
      writeFileSync(join(source, 'client.ts'), codeOf('docs/client.md'));
      cpSync(join(ROOT, 'library/examples/greenhouse.ts'), join(source, 'greenhouse.ts'));
      const mistakes = `import { openSite } from 'lattice-mesh';
        import type greenhouse from './greenhouse.ts';
        const site = await openSite();
        // @ts-expect-error
        await site.device<typeof greenhouse>('bed').call('flush', { litres: 'all' });
        // @ts-expect-error
        await site.alerts.add({ name: 7 });
        // @ts-expect-error
        (await site.users.list())[0]?.username satisfies number | undefined;`;
      writeFileSync(join(source, 'mistakes.ts'), mistakes);
      const tsc = [
        join(ROOT, 'node_modules/typescript/bin/tsc'),
        ...'--noEmit --module nodenext --types node --allowImportingTsExtensions'.split(' '),
      ];
      const files = ['backend.ts', 'readme.ts', 'client.ts', 'mistakes.ts'];
      const checked = runAsUser(source, process.execPath, ...tsc, '--lib', 'esnext', '--ignoreConfig', ...files);
      expect(await checked.catch((error) => error)).toEqual({ stdout: '', stderr: '' });
    });

    test('copies each reading once, while its leader and the only node are killed', async () => {
      const { nodes, copying, replaceLeader, expectEqualToStore } = await start(1, 'local');
      await replaceLeader();
      await copying();
      await kill(nodes[0]!);
      await nodes[0]!.up();
      await expectEqualToStore();
    });

    test.each(['local', 'replicated'])(
      'copies each reading once with --ack %s, while its leaders and each of three nodes are killed [full]',
      { timeout: 900_000 },
      async (ack) => {
        const { nodes, copying, replaceLeader, pauseLeader, expectEqualToStore } = await start(3, ack);
        for (const node of nodes) {
          await copying();
          await kill(node);
          await replaceLeader();
          await copying();
          await node.up();
        }
        await pauseLeader();
        await expectEqualToStore();
      },
    );
  });
}
