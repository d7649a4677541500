import { createServer } from 'node:net';

/**
 * Stay below the ephemeral range (32768 and up on Linux, 49152 and up elsewhere), where an outgoing connection could take a port
 * between the check and its use.
 */
const SINGLE = { first: 12_000, end: 22_000 };
const RANGES = { first: 22_000, end: 31_600, size: 64 };

/** How many test files run at a time. A worker and its processes use about 0.4 cores, so five keep two busy; more would starve them. */
export const WORKERS = 5;
/** Each Vitest worker, numbered from 1, has its own share of the ports. Share 0 is for a script that runs beside them, such as `npm run docs`. */
const SHARES = WORKERS + 1;
const WORKER = Number(process.env['VITEST_POOL_ID'] ?? 0) % SHARES;

/** Cursor over the port range. It starts at random, so that concurrent runs rarely collide. */
let looked = Math.floor(Math.random() * SINGLE.end);

/** A port that was free a moment ago, and that no concurrent test is given. */
export async function freePort(): Promise<number> {
  const share = Math.floor((SINGLE.end - SINGLE.first) / SHARES);
  for (let tries = 0; tries < share; tries++) {
    const port = SINGLE.first + WORKER * share + (looked++ % share);
    if (await isFree(port)) return port;
  }
  throw new Error('no free port');
}

/** Returns `count` distinct free ports. */
export async function freePorts(count: number): Promise<number[]> {
  const ports: number[] = [];
  while (ports.length < count) ports.push(await freePort());
  return ports;
}

/** Cursor over the port blocks. They are handed out in turn, since the block of a stopped or unstarted mesh also looks free. */
let rangesTried = Math.floor(Math.random() * RANGES.end);

/** The base of a block of 64 ports for a mesh, which uses about the first 24. */
export async function freePortBase(): Promise<number> {
  const share = Math.floor((RANGES.end - RANGES.first) / RANGES.size / SHARES);
  for (let tries = 0; tries < 50; tries++) {
    const base = RANGES.first + RANGES.size * (SHARES * (rangesTried++ % share) + WORKER);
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
