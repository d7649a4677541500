import { spawn } from 'node:child_process';
import { cpSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import { queryStore } from '../../core/site/local-mesh/store-query.ts';
import { json } from '../server/served-node.ts';
import { eventually } from '../support/eventually.ts';
import { TestNode } from '../support/in-process/index.ts';
import { runAsUser } from '../support/installed-package.ts';
import { ROOT } from '../support/mesh.ts';
import { patiently } from '../support/patiently.ts';

/** The library's tests, which share the package test's installation in `project`. They run on the user's Node.js. */
export function describeLibrary(project: string): void {
  const installed = join(project, 'node_modules/lattice-mesh');
  const examples = join(installed, 'library/examples');

  async function script(name: string, source: string): Promise<unknown> {
    writeFileSync(join(project, name), source);
    const { stdout, stderr } = await runAsUser(
      project,
      'env',
      `XDG_STATE_HOME=${project}/state`,
      process.execPath,
      name,
    );
    expect(stderr).toBe('');
    return JSON.parse(stdout);
  }

  /** Runs an example until the test ends; the result returns its output so far. */
  function example(name: string, url: string): () => string {
    writeFileSync(
      join(project, name),
      readFileSync(join(examples, name), 'utf8').replace('mqtt://127.0.0.1:1883', url),
    );
    const env = { ...process.env, XDG_STATE_HOME: join(project, 'state') };
    const child = spawn(process.execPath, [name], { cwd: project, env });
    onTestFinished(() => void child.kill('SIGKILL'));
    let output = '';
    for (const stream of [child.stdout, child.stderr]) stream.on('data', (data) => (output += data));
    return () => output;
  }

  describe('the library', () => {
    let node: TestNode;
    let url: string;

    beforeAll(async () => {
      node = await TestNode.start();
      const [greenhouse, cellar, reader] = await Promise.all([
        json<{ url: string }>(node, 'device add greenhouse'),
        json(node, 'device add cellar'),
        json(node, 'user add script --role reader'),
      ]);
      url = greenhouse.url;
      for (const [name, login] of Object.entries({ greenhouse, cellar, script: reader }))
        writeFileSync(join(project, `${name}.json`), JSON.stringify(login));
    });
    afterAll(() => node?.destroy());

    test('runs its examples: readings over TLS, a method and a setting', async () => {
      const [subscriber, device] = [example('subscriber.mjs', url), example('device.mjs', url)];
      await eventually(() => expect(device()).toContain('Connected to mqtts://'));
      const [call] = await Promise.all([
        json(node, 'device call greenhouse water {"seconds":10}'),
        json(node, 'shadow set greenhouse intervalMs 200'),
      ]);
      expect(JSON.stringify(call)).toContain('watering for 10 s');
      await patiently(async () =>
        expect(await json(node, 'shadow get greenhouse')).toMatchObject({ state: { reported: { intervalMs: 200 } } }),
      );
      await eventually(() => expect(subscriber()).toMatch(/Z greenhouse \{ temperature: 20[.\d]*, doorOpen: false \}/));
    });

    test('passes tsc --strict without any other types, and catches mistakes', async () => {
      for (const name of ['device', 'subscriber']) cpSync(join(examples, `${name}.mjs`), join(project, `${name}.mts`));
      const mistakes = `import { connect, type Reading } from 'lattice-mesh';
        const device = await connect({ settings: { intervalMs: 1 } });
        // @ts-expect-error
        device.settings.intervalMs satisfies string;
        // @ts-expect-error
        await device.record({ a: {} } satisfies Reading['values']);`;
      writeFileSync(join(project, 'mistakes.mts'), mistakes);
      const compilerOptions = { module: 'nodenext', noEmit: true, resolveJsonModule: true, types: [] };
      writeFileSync(join(project, 'tsconfig.json'), JSON.stringify({ compilerOptions, include: ['*.mts'] }));
      const tsc = runAsUser(project, process.execPath, join(ROOT, 'node_modules/typescript/bin/tsc'), '--strict');
      expect(await tsc.catch((error) => error)).toEqual({ stdout: '', stderr: '' });
    });

    test('runs two devices in a CommonJS program that then exits, and leaves no trace in the process', async () => {
      const result = await script(
        'two.cjs',
        `const traces = () => [Reflect.ownKeys(globalThis), Reflect.ownKeys(Promise), process.eventNames()].flat().map(String);
        const before = traces();
        const { connect, subscribe, LatticeError } = require('lattice-mesh');
        const [greenhouse, cellar, reader] = ['greenhouse', 'cellar', 'script'].map((name) => require('./' + name + '.json'));
        const codeOf = (error) => error instanceof LatticeError && error.code;
        (async () => {
          const { url, username, password, topic } = cellar;
          const session = { ...reader, url, devices: ['cellar'], session: 'two' };
          await (await subscribe(session)).close();
          const refusals = await Promise.all([
            connect({ url, username, password: 'wrong', topic }).catch(codeOf),
            connect({ ...greenhouse, url: greenhouse.tlsUrl, urls: [], ca: undefined }).catch(codeOf),
            subscribe({ ...reader, url, password: 'wrong' }).catch(codeOf),
          ]);
          const devices = await Promise.all([connect(greenhouse), connect({ url, username, password, topic })]);
          for (const device of devices) await device.record({ level: 7 });
          const buffered = await Promise.all(devices.map(async (device) => (await device.close()).buffered));
          for await (const { values } of await subscribe(session)) {
            const added = traces().filter((name) => !before.includes(name));
            console.log(JSON.stringify({ refusals, buffered, values, added, dataDir: devices[1].dataDir }));
            break;
          }
        })();`,
      );
      expect(result).toEqual({
        refusals: ['AUTH_FAILED', 'CERTIFICATE_INVALID', 'AUTH_FAILED'],
        buffered: [0, 0],
        values: { level: 7 },
        added: [],
        dataDir: join(project, 'state/lattice/devices/cellar@home'),
      });
      await eventually(async () => {
        const series = await queryStore(node.endpoints, 'SELECT level FROM reading GROUP BY device');
        expect(series.map(({ values }) => values.map(([, level]) => level))).toEqual([[7], [7]]);
      });
    });

    test('has no server code, and imports only Node.js', () => {
      const code = readFileSync(join(installed, 'dist/library/index.js'), 'utf8');
      const modules = [...code.matchAll(/^\/\/ (\S+)$/gm)].map(([, path]) => path as string);
      expect(modules).toContain('core/device/uplink/publisher.ts');
      const own = modules.filter((path) => !/node_modules|\\0/.test(path));
      expect(own.filter((path) => !/^(core|library)\/|^package\.json$/.test(path))).toEqual([]);
      expect(modules.filter((path) => /node_modules\/(aedes|fastify|pino|commander|prom-client)/.test(path))).toEqual(
        [],
      );
      expect(code.match(/^import .* from "(?!node:).*|\bimport\(.*/gm)).toBeNull();
    });
  });
}
