import { readdirSync, readFileSync } from 'node:fs';
import type { TestMesh } from './mesh.ts';

/** Finds a mesh process's pid by its command line, or returns 0. `sim` matches only the mesh's own demo fleet. */
export async function processOf({ dataDir }: Pick<TestMesh, 'dataDir'>, name: string): Promise<number> {
  const marks = name === 'sim' ? ['\0sim\0', '\0--demo\0', dataDir] : [`${dataDir}/config/${name}.yaml`];
  for (const pid of readdirSync('/proc').filter((entry) => /^\d+$/.test(entry))) {
    try {
      const commandLine = readFileSync(`/proc/${pid}/cmdline`, 'utf8');
      if (marks.every((mark) => commandLine.includes(mark))) return Number(pid);
    } catch {
      // The process exited during the scan.
    }
  }
  return 0;
}
