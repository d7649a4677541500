import { execFile } from 'node:child_process';
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { parseInput } from '../../../firmware-shim/socket/parse-input.ts';
import { listenOnSocket } from '../../../firmware-shim/socket/socket-server.ts';
import { describeWithPeers } from '../../support/peers.ts';

const run = promisify(execFile);
const example = (name: string): string =>
  fileURLToPath(new URL(`../../../firmware-shim/examples/socket/${name}`, import.meta.url));

let folder: string;
let path: string;
let server: { close(): Promise<void> };
const taken: object[] = [];

beforeAll(async () => {
  folder = await mkdtemp(join(tmpdir(), 'lattice-examples-'));
  path = join(folder, 'readings.sock');
  const accept = async (line: string): Promise<void> =>
    void taken.push(...parseInput(line, Date.now()).map(({ values }) => values));
  server = await listenOnSocket({ path, accept });
});
afterAll(async () => {
  await server.close();
  await rm(folder, { recursive: true });
});

describeWithPeers('the example in Python', ['python3'], () => {
  it('submits a reading, and says why one is refused', async () => {
    await run('python3', [example('reading.py'), path, 'soil_moisture=41.5', 'pump=true']);
    expect(taken.pop()).toEqual({ soil_moisture: 41.5, pump: true });
    await expect(run('python3', [example('reading.py'), path, 'temperature="warm"'])).rejects.toThrow('READING_SCHEMA');
  });
});

describeWithPeers('the example for the shell', ['nc'], () => {
  it('submits a reading, and says why one is refused', async () => {
    await run(example('reading.sh'), [path, 'reading soil_moisture=41.5,pump=true']);
    expect(taken.pop()).toEqual({ soil_moisture: 41.5, pump: true });
    await expect(run(example('reading.sh'), [path, 'reading'])).rejects.toThrow('LINE_PROTOCOL');
  });
});

describeWithPeers('the example in C', ['cc'], () => {
  it('submits a reading, and says why one is refused', async () => {
    const program = join(folder, 'reading');
    await run('cc', ['-Wall', '-Werror', '-o', program, example('reading.c')]);
    await run(program, [path, 'soil_moisture', '41.5']);
    expect(taken.pop()).toEqual({ soil_moisture: 41.5 });
    await expect(run(program, [path, 'seq', '1'])).rejects.toThrow('READING_SCHEMA');
  });
});
