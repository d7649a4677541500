import { spawnSync } from 'node:child_process';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';

/*
 * A Node.js that is built as a shared library, such as conda-forge's, lacks the startup snapshot of the official builds. Each
 * process then compiles Node's own modules, which is 40% of a short command's CPU time. The tests start thousands of processes, so
 * a run builds that snapshot once.
 */
const BLOB = 'LATTICE_TEST_SNAPSHOT';
/**
 * The heap flag for both building and using the snapshot, since V8 rejects code that was compiled under other flags. With this flag in
 * NODE_OPTIONS, Lattice adds no heap flags of its own to the processes that it starts.
 */
const HEAP = '--max-semi-space-size=16';
const ARGS = 'LATTICE_TEST_NODE_ARGS';
/** Fewer garbage collections, at the cost of memory. */
const LARGE_HEAP = ['--min-semi-space-size=16', '--initial-old-space-size=128', '--no-parallel-scavenge'];
/**
 * The V8 flags that short-lived.cjs adds to the Lattice processes that tests start. NODE_OPTIONS does not accept these flags, and a
 * snapshot must match its process's flags, so a second snapshot is built with them.
 */
const SHORT_LIVED = [
  HEAP,
  ...LARGE_HEAP,
  '--heap-growing-percent=200',
  // Puts every function into the compile cache.
  '--no-lazy',
  '--no-flush-bytecode',
  // Optimizes only code that stays hot.
  '--liftoff-only',
  '--invocation-count-for-maglev=5000',
  '--invocation-count-for-turbofan=30000',
];

/** Vitest's global setup, which it calls for each project. If the build fails, processes start without a snapshot. */
export default function buildSnapshot(): (() => void) | undefined {
  if (BLOB in process.env) return undefined;
  const folder = mkdtempSync(join(tmpdir(), 'lattice-snapshot-'));
  const build = (name: string, flags: readonly string[]): string => {
    const blob = join(folder, name);
    const args = [...flags, '--snapshot-blob', blob, '--build-snapshot', 'node:generate_default_snapshot'];
    return spawnSync(process.execPath, args).status === 0 ? blob : '';
  };
  process.env[BLOB] = Reflect.get(process.config.variables, 'node_use_node_snapshot') ? '' : build('node.blob', [HEAP]);
  const tuned = build('short-lived.blob', SHORT_LIVED);
  const preload = join(import.meta.dirname, 'short-lived.cjs');
  if (tuned) process.env[ARGS] = JSON.stringify([...SHORT_LIVED, `--snapshot-blob=${tuned}`, `--require=${preload}`]);
  return () => {
    delete process.env[ARGS];
    delete process.env[BLOB];
    rmSync(folder, { recursive: true });
  };
}

/**
 * The command line for Node.js with V8 tuned for short-lived processes. Use it when another program, such as a shell, starts Lattice;
 * short-lived.cjs adds these flags only to directly spawned processes.
 */
export function shortLivedNode(): string[] {
  return [process.execPath, ...JSON.parse(process.env[ARGS] ?? '[]')];
}

/** The environment for a child process of this same Node.js. Any other version would refuse the snapshot. */
export function withSnapshot(env: NodeJS.ProcessEnv = process.env): NodeJS.ProcessEnv {
  const blob = process.env[BLOB];
  if (!blob) return env;
  return { ...env, NODE_OPTIONS: `${HEAP} --snapshot-blob=${JSON.stringify(blob)} ${env['NODE_OPTIONS'] ?? ''}` };
}
