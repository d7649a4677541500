import { type ChildProcess, fork } from 'node:child_process';
import { once } from 'node:events';
import { join } from 'node:path';
import { FaultProxy } from '../../support/fault-proxy.ts';
import { endWithParent } from '../processes.ts';
import type { MemberOrder, MemberWord } from './member.ts';

const NAMES = ['g1', 'g2', 'g3'];
const LOOK_EVERY_MS = 25;
const TIMEOUT_MS = 60_000;

export interface HealingResult {
  /** Time from healing the partition until all three converged. */
  convergedMs: number;
  updatesPerDevice: number;
}

/** Three processes, one of which is cut off from the other two while values are written on both sides. */
export async function measureHealing(folder: string, updatesPerDevice: number): Promise<HealingResult> {
  const members = new Map<string, ChildProcess>();
  const proxies: FaultProxy[] = [];
  const cuts: FaultProxy[] = [];
  try {
    const ports = new Map<string, number>();
    for (const name of NAMES) {
      const spec = JSON.stringify({ name, directory: join(folder, `${updatesPerDevice}-${name}`) });
      const child = fork(join(import.meta.dirname, 'member.ts'), [spec]);
      endWithParent(child.pid as number);
      members.set(name, child);
      ports.set(name, ((await word(child)) as Extract<MemberWord, { type: 'listening' }>).port);
    }
    for (const [name, child] of members) {
      const peers: { name: string; port: number }[] = [];
      for (const other of NAMES) {
        if (other === name) continue;
        const proxy = await FaultProxy.open(ports.get(other) as number);
        proxies.push(proxy);
        if (name === 'g3' || other === 'g3') cuts.push(proxy);
        peers.push({ name: other, port: proxy.port });
      }
      tell(child, { type: 'connect', peers });
    }
    const children = [...members.values()];
    await ask(children[0] as ChildProcess, { type: 'initial' });
    await untilSame(children);
    for (const proxy of cuts) proxy.cut();
    await Promise.all([
      ask(children[0] as ChildProcess, { type: 'write', side: 'left', updatesPerDevice }),
      ask(children[2] as ChildProcess, { type: 'write', side: 'right', updatesPerDevice }),
    ]);
    await untilSame(children.slice(0, 2));
    for (const proxy of cuts) proxy.mend();
    const startMs = performance.now();
    await untilSame(children);
    return { convergedMs: performance.now() - startMs, updatesPerDevice };
  } finally {
    for (const child of members.values()) child.kill('SIGKILL');
    await Promise.all(proxies.map((proxy) => proxy.close()));
  }
}

async function untilSame(children: ChildProcess[]): Promise<void> {
  const endMs = performance.now() + TIMEOUT_MS;
  for (;;) {
    const looked = await Promise.all(children.map((child) => ask(child, { type: 'look' })));
    const same = new Set(looked.map((each) => (each.type === 'looked' ? `${each.version} ${each.sum}` : '')));
    if (same.size === 1) return;
    if (performance.now() > endMs) throw new Error(`not the same after ${TIMEOUT_MS} ms`);
    await new Promise((resolve) => setTimeout(resolve, LOOK_EVERY_MS));
  }
}

async function ask(child: ChildProcess, order: MemberOrder): Promise<MemberWord> {
  const answer = word(child);
  tell(child, order);
  return answer;
}

function tell(child: ChildProcess, order: MemberOrder): void {
  child.send(order);
}

async function word(child: ChildProcess): Promise<MemberWord> {
  const ended = new AbortController();
  try {
    const [message] = await Promise.race([
      once(child, 'message', { signal: ended.signal }),
      once(child, 'exit', { signal: ended.signal }).then(([code]) => {
        throw new Error(`a member ended with ${code}`);
      }),
    ]);
    return message as MemberWord;
  } finally {
    ended.abort();
  }
}
