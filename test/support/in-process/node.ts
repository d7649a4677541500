import { mkdtempSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { endpointsSchema } from '../../../core/site/local-mesh/index.ts';
import { freePortBase } from '../free-port.ts';
import { TestMesh } from '../mesh.ts';
import { TestCommand } from './command.ts';
import { TestDisk } from './disk.ts';
import './responses.ts';
import { runningNodes } from './threads.ts';

/** `lattice serve` in the test's process, with real ports and files. It follows the TestClock if one is installed. */
export class TestNode extends TestMesh {
  override readonly command = 'serve';
  readonly disk = new TestDisk(this.dataDir);
  #running: TestCommand | undefined;

  static override async prepare(folder = tmpdir()): Promise<TestNode> {
    return new TestNode(mkdtempSync(join(folder, 'lattice-node-')), await freePortBase());
  }

  static override async start(...args: string[]): Promise<TestNode> {
    const node = await TestNode.prepare();
    await node.up(...args).catch(async (error) => {
      await node.destroy();
      throw error;
    });
    return node;
  }

  override async launch(...args: string[]): Promise<void> {
    if (Object.keys(this.env).length > 0) throw new Error('A node with its own environment needs a TestMesh.');
    this.#running = new TestCommand([...this.startArgs, ...args]).on('stderr', (text) => {
      this.stderr += text;
    });
    runningNodes.add(this);
    void this.#running.ended.finally(() => runningNodes.delete(this));
    this.endpoints = endpointsSchema.parse(JSON.parse(await this.#running.prints(/\n/)));
  }

  override get pid(): number {
    throw new Error('A TestNode has no process of its own; use a TestMesh.');
  }

  override async interrupt(): Promise<number | null> {
    return (await this.#running?.interrupt())?.code ?? null;
  }

  override async destroy(): Promise<void> {
    this.disk.repair();
    await super.destroy();
    this.disk.detach();
  }
}
