import { describe, expect, it } from 'vitest';
import {
  type AccountChange,
  AccountDirectory,
  type AccountRecord,
  type ConfiguredAccount,
  NO_GRANTS,
} from '../../../../core/auth/index.ts';
import { seededRandom } from '../../../../core/base/random/index.ts';
import { type Clock, systemClock } from '../../../../core/base/time/index.ts';
import { AccountEditor, addDevice, revokeDevices, rotateDevice } from '../../../../core/site/accounts/index.ts';
import { sweep } from '../../../support/tier.ts';

const NAME = 'ada';
const audit = <T>(_: unknown, action: () => Promise<T>): Promise<T> => action();
const wire = (record: AccountRecord): AccountRecord => JSON.parse(JSON.stringify(record));
const scopeOf = (...locations: string[]) => ({ locations, devices: [] });
let nowMs = 1_800_000_000_000;

class Editor extends AccountEditor {
  protected save = async (name: string, record: AccountRecord) => this.directory.setRecord(name, wire(record));
}

/** A node's copy of one account. Every command opens a new editor, some seconds after the previous one. */
class Node {
  readonly directory: AccountDirectory;
  readonly #clock: Clock;

  constructor(skewMs = 0, configured: ConfiguredAccount[] = []) {
    this.directory = new AccountDirectory(configured);
    this.#clock = Object.create(systemClock, {
      wallMs: { value: () => nowMs + skewMs },
      setTimer: { value: (_: number, fire: () => void) => ({ cancel() {}, fired: queueMicrotask(fire) }) },
    });
  }

  get record(): AccountRecord {
    return this.directory.records.get(NAME) as AccountRecord;
  }

  get user() {
    return this.directory.users.get(NAME);
  }

  editor(): Editor {
    nowMs += 5_000;
    return Object.assign(new Editor('home', this.#clock), { directory: this.directory });
  }

  write(change: Partial<AccountChange>): Promise<AccountRecord> {
    const { role = 'device', passwordHash } = this.user ?? {};
    return this.editor().write(NAME, { role, passwordHash, isRemoved: false, ...change });
  }

  addDevice = async (): Promise<number> => (await addDevice(this.editor(), NAME, { acl: NO_GRANTS, audit })).issue;
  rotate = async (): Promise<number> => (await rotateDevice(this.editor(), NAME, { audit })).issue;
  removeDevice = (): Promise<number> => revokeDevices(this.editor(), [NAME]);
  removeUser = (): Promise<AccountRecord> => this.write({ passwordHash: undefined, isRemoved: true });

  hear({ record }: Node): void {
    if (record) this.directory.setRecord(NAME, wire(record));
  }
}

/** Runs `first` on one node and then `second` on another that missed it, and returns both after they have exchanged records. */
async function partitioned(setUp: Step, first: Step, second: Step): Promise<[Node, Node]> {
  const [one, other] = [new Node(), new Node()];
  await setUp(one);
  other.hear(one);
  await first(one);
  await second(other);
  const sent = [one.record, other.record] as const;
  one.directory.setRecord(NAME, sent[1]);
  other.directory.setRecord(NAME, sent[0]);
  expect(wire(one.record)).toEqual(wire(other.record));
  return [one, other];
}

type Step = (node: Node) => Promise<unknown>;
const changing =
  (change: Partial<AccountChange>): Step =>
  (node) =>
    node.write(change);
const GRANT = changing({ acl: { ...NO_GRANTS, publish: ['a', 'b', 'new'] } });
const EDITS: [string, Step][] = [
  ['an ACL grant', GRANT],
  ['an ACL restriction', changing({ acl: { ...NO_GRANTS, publish: ['a', 'b'], deny: ['$SYS/x'] } })],
];

describe.each([...EDITS, ['new poll settings', changing({ poll: {} })], ['a rotation', (node) => node.rotate()]] as [
  string,
  Step,
][])('%s on a node that missed', (_, edit) => {
  let issue = 0;
  const add: Step = async (node) => (issue = await node.addDevice());

  it('a removal leaves the device removed, until it is added again', async () => {
    const [one, other] = await partitioned(add, (node) => node.removeDevice(), edit);
    expect([one.record.isRemoved, one.directory.isRevoked(NAME, issue)]).toEqual([true, true]);
    const again = await other.addDevice();
    one.hear(other);
    expect([again, issue].map((each) => one.directory.isRevoked(NAME, each))).toEqual([false, true]);
    expect(one.record).toMatchObject({ isRemoved: false, acl: NO_GRANTS });
  });

  it('a rotation leaves the old password revoked', async () => {
    const [one] = await partitioned(add, (node) => node.rotate(), edit);
    expect([issue, one.record.issue].map((each) => one.directory.isRevoked(NAME, each))).toEqual([true, false]);
  });

  it('a lock-out leaves the old password revoked', async () => {
    const [one] = await partitioned(add, async (node) => node.directory.setLockOut(NAME, issue + 1), edit);
    expect(one.directory.isRevoked(NAME, issue)).toBe(true);
  });
});

describe.each([
  ...EDITS,
  ['a new password', changing({ passwordHash: 'scrypt$other' })],
  ['a wider scope', changing({ scope: scopeOf('barn', 'shop', 'shed') })],
  ['a narrower scope', changing({ scope: scopeOf('barn') })],
  ['a promotion', changing({ role: 'operator', scope: undefined })],
] as [string, Step][])('%s on a node that missed', (_, edit) => {
  const acl = { ...NO_GRANTS, publish: ['a', 'b'] };
  const add = changing({ role: 'staff', scope: scopeOf('barn', 'shop'), passwordHash: 'scrypt$old', acl });
  const healed = async (revoke: Step): Promise<Node> => (await partitioned(add, revoke, edit))[0];

  it('a removal leaves the user removed', async () => {
    expect((await healed((node) => node.removeUser())).user).toBeUndefined();
  });

  it('a removal does not affect the next user of that name', async () => {
    const next = { role: 'reader', passwordHash: 'scrypt$next' } as const;
    const { user, record } = await healed((node) => node.removeUser().then(() => node.write(next)));
    expect([user, record.acl]).toEqual([{ username: NAME, ...next, updatedMs: expect.any(Number) }, undefined]);
  });

  it('a new password leaves the old one revoked', async () => {
    expect((await healed(changing({ passwordHash: 'scrypt$new' }))).user?.passwordHash).toMatch(/new|other/);
  });

  it('a demotion leaves the user demoted', async () => {
    expect((await healed(changing({ role: 'reader' }))).user?.role).toBe('reader');
  });

  it('a narrower scope leaves it narrow', async () => {
    expect([['shop'], []]).toContainEqual((await healed(changing({ scope: scopeOf('shop') }))).user?.scope?.locations);
  });

  it('a withdrawn grant leaves it withdrawn', async () => {
    const { record } = await healed(changing({ acl: { ...NO_GRANTS, publish: ['a'], deny: ['$SYS/y'] } }));
    expect(record.acl).toMatchObject({ publish: ['a'], deny: expect.arrayContaining(['$SYS/y']) });
  });
});

it('keeps the password of a device that was added again while another node edited the removed one', async () => {
  let issue = 0;
  const replace: Step = async (node) => (issue = await node.removeDevice().then(node.addDevice));
  const [one] = await partitioned((node) => node.addDevice(), replace, GRANT);
  expect([one.directory.isRevoked(NAME, issue), one.record.acl]).toEqual([false, NO_GRANTS]);
});

describe('a configured user', () => {
  const configured = (passwordHash: string, updatedMs?: number): Node =>
    new Node(0, [{ username: NAME, role: 'operator', passwordHash, ...(updatedMs && { updatedMs }) }]);

  it('keeps a new password over the first edit on another node', async () => {
    const [one, other] = [configured('scrypt$old'), configured('scrypt$old')];
    await one.write({ passwordHash: 'scrypt$new' });
    await GRANT(other);
    one.hear(other);
    expect(one.user?.passwordHash).toBe('scrypt$new');
  });

  it('keeps its ACL when the password of its record is saved in the configuration', async () => {
    const before = configured('scrypt$old');
    const { updatedMs } = await before.write({ passwordHash: 'scrypt$new', acl: { ...NO_GRANTS, deny: ['x'] } });
    const restarted = configured('scrypt$new', updatedMs);
    restarted.hear(before);
    expect(restarted.record.acl?.deny).toEqual(['x']);
  });

  it('keeps a password that was set in the configuration after its last record', async () => {
    const broker = configured('scrypt$old');
    await broker.write({ passwordHash: 'scrypt$second' });
    const command = configured('scrypt$third', nowMs + 1);
    command.hear(broker);
    await GRANT(command);
    broker.hear(command);
    expect(broker.user?.passwordHash).toBe('scrypt$third');
  });

  it('gets a password from release 0.6.0, which does not carry its record forward', async () => {
    const node = configured('scrypt$old');
    await node.write({ passwordHash: 'scrypt$second' });
    const record = { role: 'operator', passwordHash: 'scrypt$third', isRemoved: false, updatedMs: nowMs + 1 } as const;
    node.directory.setRecord(NAME, record);
    expect(node.record).toEqual(record);
  });

  it('does not regain the grants that release 0.6.0 ignored after a restart', async () => {
    const user = { role: 'reader', passwordHash: 'scrypt$old', updatedMs: nowMs } as const;
    const acl = { publish: ['cmnd/#'], subscribe: ['$share/#'], deny: ['tele/safe/#'] };
    const node = new Node(0, [{ username: NAME, ...user }]);
    for (let deliveries = 0; deliveries < 2; deliveries++) {
      node.directory.setRecord(NAME, { ...user, isRemoved: false, acl });
      expect(node.record.acl).toEqual({ ...NO_GRANTS, deny: acl.deny });
    }
    await node.write({ passwordHash: 'scrypt$new' });
    expect(node.record.acl).toEqual({ ...NO_GRANTS, deny: acl.deny });
  });
});

it('applies every change of a long history, and ignores its earlier records', async () => {
  const node = new Node();
  const history: AccountRecord[] = [];
  for (let at = 0; at < 300; at++) {
    const written = await node.write({ role: at % 2 ? 'operator' : 'reader', passwordHash: `scrypt$${at}` });
    expect(node.record).toEqual(written);
    history.push(wire(written));
  }
  expect(history.filter((record) => node.directory.setRecord(NAME, record))).toEqual([]);
  expect(JSON.stringify(node.record).length).toBeLessThan(4_096);
});

/*
 * The model: each right, such as a password or a location, is given and taken by numbered steps. A node knows the steps that it made or
 * heard of. A right holds on a node only if a step that it knows gave the right in knowledge of all steps that took it.
 */
const FIRST_SEED = Number(process.env['LATTICE_TEST_SEED'] ?? 1);
const [PLACES, TOPICS] = [
  ['barn', 'shop', 'shed'],
  ['a', 'b', 'c'],
];
/** Readers and staff can be denied only these topics. */
const DENIABLE = TOPICS.map((topic) => `$SYS/${topic}`);

function rightsOf({ directory, record, user }: Node, issues: number[]): string[] {
  if (!record) return [];
  const passwords = [
    ...issues.filter((issue) => !directory.isRevoked(NAME, issue)),
    ...(user ? [user.passwordHash] : []),
  ];
  const { publish, deny } = record.acl ?? NO_GRANTS;
  const roles = ['reader', 'staff', 'operator'];
  const rights = [
    'an account',
    ...publish.map((topic) => `publish ${topic}`),
    ...DENIABLE.filter((topic) => !deny.includes(topic)).map((topic) => `undenied ${topic}`),
    ...(user
      ? [...roles.slice(0, roles.indexOf(user.role) + 1), ...(user.scope?.locations ?? [...PLACES, 'all'])]
      : []),
  ];
  // An account that is added after a removal is another one, with rights of its own.
  const own = record.isRemoved
    ? []
    : rights.map((right) => `${right} since ${record.removedMs ?? record.removedIssue}`);
  return [...passwords.map((password) => `password ${password}`), ...own];
}

it.each(['user', 'device'])('never returns a right to a %s through a concurrent change', async (kind) => {
  for (let seed = FIRST_SEED; seed < FIRST_SEED + sweep(150, 5_000); seed++) {
    const random = seededRandom(seed);
    const pick = <T>(all: readonly T[]): T => all[random.below(all.length)] as T;
    const some = (all: string[]): string[] => all.filter(() => random.next() < 0.6);
    const nodes = [0, 1, 2].map(() => new Node(random.below(60_000)));
    const known = new Map(nodes.map((node) => [node, new Set<number>()]));
    const steps: { saw: Set<number>; gave: string[]; took: string[] }[] = [];
    const issues: number[] = [];
    const change = async (node: Node): Promise<unknown> => {
      const passwordHash = `scrypt$${steps.length}`;
      if (node.record?.isRemoved !== false)
        return kind === 'user' ? node.write({ role: 'staff', passwordHash }) : issues.push(await node.addDevice());
      const dice = random.below(7);
      if (dice === 0) return kind === 'user' ? node.removeUser() : node.removeDevice();
      if (dice < 3) return kind === 'user' ? node.write({ passwordHash }) : issues.push(await node.rotate());
      if (dice < 5 || kind === 'device')
        return node.write({ acl: { publish: some(TOPICS), subscribe: [], deny: some(DENIABLE) } });
      const role = pick(['reader', 'staff', 'operator'] as const);
      return node.write({ role, scope: role === 'operator' ? undefined : pick([undefined, scopeOf(...some(PLACES))]) });
    };
    const step = async (node: Node): Promise<void> => {
      const before = rightsOf(node, issues);
      await change(node);
      const [after, saw] = [rightsOf(node, issues), known.get(node) as Set<number>];
      const gave = after.filter((right) => !before.includes(right));
      steps.push({ saw: new Set(saw), gave, took: before.filter((right) => !after.includes(right)) });
      saw.add(steps.length - 1);
    };
    const hear = (node: Node, from: Node): void => {
      node.hear(from);
      for (const at of known.get(from) ?? []) known.get(node)?.add(at);
      const heard = [...(known.get(node) ?? [])];
      for (const right of rightsOf(node, issues))
        for (const taken of heard.filter((at) => steps[at]?.took.includes(right))) {
          const isGivenBack = heard.some((at) => steps[at]?.gave.includes(right) && steps[at].saw.has(taken));
          if (!isGivenBack) expect.fail(`seed ${seed}: "${right}" is back after step ${taken}`);
        }
    };

    await step(nodes[0] as Node);
    for (const node of nodes) hear(node, nodes[0] as Node);
    for (let at = 0; at < 20; at++)
      if (random.next() < 0.6) await step(pick(nodes));
      else hear(pick(nodes), pick(nodes));
    for (const node of [...nodes, ...nodes]) for (const from of nodes) hear(node, from);
    const rights = nodes.map((node) => rightsOf(node, issues));
    expect(rights, `seed ${seed}`).toEqual(nodes.map(() => rights[0]));

    // A change that knows all others takes effect as it was written.
    await step(nodes[0] as Node);
    for (const node of nodes) hear(node, nodes[0] as Node);
    for (const node of nodes)
      expect(wire(node.record), `seed ${seed}`).toEqual(wire(nodes[0]?.record as AccountRecord));
  }
});

it('denies everything if two concurrent deny lists together exceed the limit', async () => {
  const denying = (prefix: string): Step =>
    changing({ acl: { ...NO_GRANTS, deny: Array.from({ length: 600 }, (_, at) => `${prefix}/${at}`) } });
  const [one] = await partitioned((node) => node.addDevice(), denying('a'), denying('b'));
  expect(one.record.acl?.deny).toEqual(['#']);
});
