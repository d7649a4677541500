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
/** V8 rejects code that was compiled under other flags. With this one, a mesh adds none of its own to its processes. */
const HEAP = '--max-semi-space-size=16';

/** Vitest's global setup, which it calls for each project. If the build fails, processes start without a snapshot. */
export default function buildSnapshot(): (() => void) | undefined {
  if (BLOB in process.env || Reflect.get(process.config.variables, 'node_use_node_snapshot')) return undefined;
  const folder = mkdtempSync(join(tmpdir(), 'lattice-snapshot-'));
  const blob = join(folder, 'node.blob');
  const args = [HEAP, '--snapshot-blob', blob, '--build-snapshot', 'node:generate_default_snapshot'];
  process.env[BLOB] = spawnSync(process.execPath, args).status === 0 ? blob : '';
  return () => {
    delete process.env[BLOB];
    rmSync(folder, { recursive: true });
  };
}

/** The environment for a child process of this same Node.js. Any other version would refuse the snapshot. */
export function withSnapshot(env: NodeJS.ProcessEnv = process.env): NodeJS.ProcessEnv {
  const blob = process.env[BLOB];
  if (!blob) return env;
  return { ...env, NODE_OPTIONS: `${HEAP} --snapshot-blob=${JSON.stringify(blob)} ${env['NODE_OPTIONS'] ?? ''}` };
}
