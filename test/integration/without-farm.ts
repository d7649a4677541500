import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { TestMesh } from '../support/mesh.ts';

/** Prepares a mesh whose demo runs the simulator and the shim, but not the farm with its weeks of history. */
export async function prepareWithoutFarm(): Promise<TestMesh> {
  const mesh = await TestMesh.prepare();
  writeFileSync(join(mesh.dataDir, 'demo-set-up'), '');
  return mesh;
}
