import { createServer } from 'node:net';

/**
 * Below the ports that a system hands out by itself (32768 and up on Linux, 49152 and up elsewhere): one of those may
 * go to anybody's outgoing connection between the moment it was found free and the moment the test's process takes it.
 */
const SINGLE = { first: 12_000, end: 22_000 };
const RANGES = { first: 22_000, end: 31_600, size: 64 };

/** Vitest numbers the processes that run tests at the same time from 1 on; each of the two has ports of its own. */
const WORKERS = 2;
const WORKER = Number(process.env['VITEST_POOL_ID'] ?? 0) % WORKERS;

/** How often this process has looked at a port. It starts anywhere, so that two runs side by side seldom meet. */
let looked = Math.floor(Math.random() * SINGLE.end);

/** A port of this machine that was free a moment ago, and that no test which runs beside this one is given. */
export async function freePort(): Promise<number> {
  const share = (SINGLE.end - SINGLE.first) / WORKERS;
  for (let tries = 0; tries < share; tries++) {
    const port = SINGLE.first + WORKER * share + (looked++ % share);
    if (await isFree(port)) return port;
  }
  throw new Error('no free port');
}

/** As many, all different. */
export async function freePorts(count: number): Promise<number[]> {
  const ports: number[] = [];
  while (ports.length < count) ports.push(await freePort());
  return ports;
}

/** Ranges are handed out in turn: one that belongs to a mesh that is stopped, or not yet started, also looks free. */
let rangesTried = Math.floor(Math.random() * RANGES.end);

/** The first of 64 ports in a row, for a mesh, which takes the first 24 of them or so. */
export async function freePortBase(): Promise<number> {
  const share = (RANGES.end - RANGES.first) / RANGES.size / WORKERS;
  for (let tries = 0; tries < 50; tries++) {
    const base = RANGES.first + RANGES.size * (WORKERS * (rangesTried++ % share) + WORKER);
    const free = await Promise.all(Array.from({ length: 24 }, (_, offset) => isFree(base + offset)));
    if (free.every(Boolean)) return base;
  }
  throw new Error('no free range of ports');
}

function isFree(port: number): Promise<boolean> {
  return new Promise((resolve) => {
    const server = createServer();
    server.once('error', () => resolve(false));
    server.listen(port, '127.0.0.1', () => server.close(() => resolve(true)));
  });
}
