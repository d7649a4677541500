import { mkdtempSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { freePortBase } from '../support/free-port.ts';
import { TestNode } from '../support/in-process/index.ts';
import { TestMesh } from '../support/mesh.ts';
import { untilReady } from '../support/ready.ts';

/** A node that runs in the test's process, except for the starts that are to end in SIGKILL. */
export class KillableNode extends TestNode {
  static override async prepare(folder = tmpdir()): Promise<KillableNode> {
    return new KillableNode(mkdtempSync(join(folder, 'lattice-node-')), await freePortBase());
  }

  /** Like `up`, in a process of its own, which does not follow a TestClock. */
  async spawn(...args: string[]): Promise<void> {
    await this.launchProcess(...args);
    await untilReady(this.endpoints);
  }

  /** Like `launch`, in a process of its own. */
  launchProcess(...args: string[]): Promise<void> {
    return TestMesh.prototype.launch.apply(this, args);
  }

  override get pid(): number {
    return Reflect.get(TestMesh.prototype, 'pid', this) || super.pid;
  }

  override async interrupt(): Promise<number | null> {
    const [spawned, own] = await Promise.all([TestMesh.prototype.interrupt.call(this), super.interrupt()]);
    return spawned ?? own;
  }
}
