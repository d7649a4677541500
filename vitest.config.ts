import { tmpdir, userInfo } from 'node:os';
import { join } from 'node:path';
import { defineConfig, type TestProjectInlineConfiguration } from 'vitest/config';
import { WORKERS } from './test/support/free-port.ts';
import { SlowFirst } from './test/support/slow-first.ts';
import { IS_FULL, sweep, UNMARKED } from './test/support/tier.ts';

// Tests start hundreds of Lattice processes, which spend half of their startup time compiling.
process.env['NODE_COMPILE_CACHE'] ??= join(tmpdir(), `lattice-tests-compiled-${userInfo().uid}`);
// Commands under test must not follow the developer's `lattice login`.
process.env['XDG_CONFIG_HOME'] = join(tmpdir(), `lattice-tests-config-${process.pid}`);
delete process.env['LATTICE_CONTEXT'];

const LONG = 'test/**/*.long.test.ts';
const FULL = 'test/**/*.full.test.ts';
/** Mocks modules that another file may already have loaded. */
const MOCKING = 'test/simulation/membership/planted-bugs.long.test.ts';
/** Quick tests that need Vite's module runner, for `vi.mock`. */
const TRANSFORMED = ['test/gateway/cluster/audit-log/audit-log.test.ts'];
const WITH_VITE = { experimental: { viteModuleRunner: true } };
/** For the long and full tests, some of which take over three minutes on a slow and busy machine. */
const SLOW = { testTimeout: 600_000, hookTimeout: 600_000 };
const BROKER = 'test/broker/*.test.ts';

/** `npm test` selects the projects named quick*, `npm run test:long` those named long*, and `npm run test:full` all. */
const PROJECTS: NonNullable<TestProjectInlineConfiguration['test']>[] = [
  { name: 'quick', include: ['test/**/*.test.ts'], exclude: [LONG, FULL, ...TRANSFORMED] },
  { name: 'quick-transformed', include: TRANSFORMED, ...WITH_VITE },
  { name: 'long', include: [LONG], exclude: [MOCKING], ...SLOW },
  { name: 'long-mocking', include: [MOCKING], isolate: true, ...WITH_VITE, ...SLOW },
  { name: 'full', include: [FULL], ...SLOW },
  // The broker tests again, with the hot path disabled.
  {
    name: 'full-no-hot-path',
    include: [BROKER],
    env: { LATTICE_TEST_HOT_PATH: '0' },
  },
  // The broker tests again, with the clients spread over three federated brokers.
  {
    name: 'full-three-brokers',
    include: [BROKER],
    exclude: ['test/broker/{crash,links,store,system-topics}.*'],
    env: { LATTICE_TEST_BROKERS: '3' },
  },
];

const SHARED = {
  globalSetup: ['test/support/install-peers.ts', 'test/support/startup-snapshot.ts'],
  setupFiles: [
    ...(process.argv.includes('run') ? ['test/support/fast-imports.cjs'] : []),
    'test/support/seed.ts',
    'test/support/compile-cache.ts',
    'test/support/short-lived.cjs',
    'test/support/in-process/threads.ts',
  ],
  execArgv: [
    // A worker lives for minutes and holds the whole source, so each garbage collection is expensive.
    '--min-semi-space-size=64',
    '--max-semi-space-size=64',
    '--initial-old-space-size=512',
    '--no-parallel-scavenge',
    '--no-flush-bytecode',
    '--heap-growing-percent=200',
    '--invocation-count-for-turbofan=15000',
  ],
  // Timeouts only end a test that hangs; they leave room for a busy machine, and for the larger sweeps of `test:full`.
  testTimeout: sweep(180_000, 600_000),
  hookTimeout: 180_000,
  // Some spies record what `beforeAll` starts.
  clearMocks: false,
  expect: { poll: { timeout: 60_000 } },
  // A process per file would spend half of its time loading the same modules. Tests must leave no global state behind.
  isolate: false,
  // Node.js runs the TypeScript itself, as in production. Vite's transform slows loading, and every call between modules.
  experimental: { viteModuleRunner: false, nodeLoader: false },
};

export default defineConfig({
  test: {
    reporters: ['default', './test/support/time-summary.ts', './test/support/plain-summary.ts'],
    // Set here, since a project's `maxWorkers` would override --maxWorkers. The quick tests get one worker fewer: they spend less time
    // idle, and each extra worker has to load the source again.
    maxWorkers: process.argv.includes('--project=quick*') ? WORKERS - 1 : WORKERS,
    ...(!IS_FULL && { testNamePattern: UNMARKED }),
    sequence: { sequencer: SlowFirst },
    projects: PROJECTS.map((project) => ({ test: { ...SHARED, ...project } })),
  },
});
