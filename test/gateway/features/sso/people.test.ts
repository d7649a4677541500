import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import { AccountDirectory, type AccountRecord } from '../../../../core/auth/index.ts';
import { systemClock } from '../../../../core/base/time/index.ts';
import type { SsoSettings } from '../../../../core/operations/sso.ts';
import { AccountEditor } from '../../../../core/site/accounts/index.ts';
import { admit, readmit, reconcile } from '../../../../gateway/features/sso/index.ts';

const issuer = 'https://id.example';
const provider = { issuer, clientId: 'lattice', name: 'ID', groupsClaim: 'groups' };
const within = (...locations: string[]) => ({ locations, devices: [] });
const RULES: SsoSettings['groups'] = [
  { group: 'owners', role: 'operator' },
  { group: 'cold', role: 'staff', scope: within('cold') },
  { group: 'warm', role: 'staff', scope: within('warm') },
  { group: 'all', role: 'reader' },
];
const LOCAL = ['operator', 'operator@sso'].map((username) => ({
  username,
  role: 'operator' as const,
  passwordHash: 'scrypt$a$b',
}));

class MemoryAccounts extends AccountEditor {
  override directory = new AccountDirectory(LOCAL);

  protected async save(name: string, record: AccountRecord): Promise<void> {
    this.directory.setRecord(name, JSON.parse(JSON.stringify(record)));
  }
}

function expectedAccess(groups: string[]) {
  const places = ['cold', 'warm'].filter((place) => groups.includes(place));
  if (groups.includes('owners')) return { role: 'operator' };
  if (places.length > 0) return { role: 'staff', scope: within(...places) };
  return groups.includes('all') ? { role: 'reader' } : {};
}

it('gives each subject exactly the access of their groups, and leaves local accounts alone', async () => {
  const step = fc.record({
    kind: fc.constantFrom('login', 'login', 'rules', 'remove', 'readmit'),
    subject: fc.constantFrom('a', 'b'),
    name: fc.constantFrom('operator', 'Operator@sso', '../../#', '名'),
    groups: fc.subarray(['owners', 'cold', 'warm', 'all', 'other']),
  });
  const property = fc.property(fc.array(step, { minLength: 20 }), async (steps) => {
    const editor = new MemoryAccounts('home', systemClock);
    const settings = { provider, groups: RULES };
    const allowed = (groups: string[]) => groups.filter((it) => settings.groups.some(({ group }) => group === it));
    const model = new Map<string, { username: string; groups: string[]; isBlocked?: boolean }>();
    for (const { kind, subject, name, groups } of steps) {
      const known = model.get(subject);
      if (kind === 'login') {
        const login = admit(editor, settings, { issuer, subject, name, groups });
        if (known?.isBlocked || allowed(groups).length === 0) {
          await expect(login).rejects.toMatchObject({ code: 'SSO_FAILED' });
          if (known) known.groups = [];
        } else model.set(subject, { ...(await login), ...known, groups: allowed(groups) });
      } else if (kind === 'rules') {
        settings.groups = RULES.filter(({ group }) => groups.includes(group));
        await reconcile(editor, settings);
        for (const each of model.values()) if (allowed(each.groups).length === 0) each.groups = [];
      } else if (kind === 'remove' && known?.groups.length) {
        await editor.write(known.username, { role: 'reader', passwordHash: undefined, isRemoved: true });
        Object.assign(known, { groups: [], isBlocked: true });
      } else if (kind === 'readmit' && known?.isBlocked) {
        await readmit(editor, known.username);
        known.isBlocked = false;
      }
      for (const each of model.values()) {
        const { role, scope } = editor.directory.users.get(each.username) ?? {};
        expect({ role, scope }).toEqual(expectedAccess(allowed(each.groups)));
      }
    }
    await reconcile(editor, { provider: { ...provider, issuer: 'https://other.example' }, groups: RULES });
    expect([...editor.directory.users.values()]).toEqual(LOCAL);
  });
  await fc.assert(property, { seed: 1 });
});

it("joins the sites of a person's groups", async () => {
  const groups = ['shop', 'barn'].map((group) => ({
    group,
    role: 'reader' as const,
    scope: { ...within(), sites: [group] },
  }));
  const person = { issuer, subject: 'a', name: 'a', groups: ['shop', 'barn'] };
  const { scope } = await admit(new MemoryAccounts('home', systemClock), { provider, groups }, person);
  expect(scope).toEqual({ ...within(), sites: ['barn', 'shop'] });
});

it('matches a group that an older release allowed only by its exact name', async () => {
  const person = { issuer, subject: 'a', name: 'ann', groups: ['/owners', '/all'] };
  const logIn = (settings: SsoSettings) => admit(new MemoryAccounts('home', systemClock), settings, person);
  await expect(logIn({ provider, groups: RULES })).rejects.toThrow('None of your groups');
  expect(await logIn({ provider, groups: RULES, pathGroups: ['all'] })).toMatchObject({ role: 'reader' });
});

it("keeps a person out whom an operator removed while another node withdrew the person's group", async () => {
  const [one, other] = [new MemoryAccounts('home', systemClock), new MemoryAccounts('home', systemClock)];
  const [settings, person] = [
    { provider, groups: RULES },
    { issuer, subject: 'a', name: 'ada', groups: ['all'] },
  ];
  const { username } = await admit(one, settings, person);
  const recordOf = ({ directory }: MemoryAccounts) => directory.records.get(username) as AccountRecord;
  other.directory.setRecord(username, { ...recordOf(one), updatedMs: systemClock.wallMs() + 60_000 });
  await one.write(username, { role: 'reader', passwordHash: undefined, isRemoved: true });
  await reconcile(other, { provider, groups: [] });
  one.directory.setRecord(username, recordOf(other));
  await expect(admit(one, settings, person)).rejects.toThrow('An operator has removed');
});
