import { isDeepStrictEqual } from 'node:util';
import { z } from 'zod';
import { sameAccess, scopeSchema, unmatchableHash } from '../../../core/auth/index.ts';
import { LatticeError } from '../../../core/base/errors/index.ts';
import { SSO_ROLES, type SsoSettings } from '../../../core/operations/sso.ts';
import type { AccountEditor } from '../../../core/site/accounts/index.ts';

/*
 * A person who logs in through the provider gets an ordinary account without a usable password. The account is found by issuer and subject,
 * never by name or email address. Its name ends in `@sso`, which no device and no `lattice user add` can use.
 */

const PEOPLE_MAX = 1_000;

/**
 * The `sso` field of an account record. `mayReturn` lets a login reactivate a removed account. It is set if the person only lost group
 * access or was readmitted, and not when an operator removes the account.
 */
const linkSchema = z.object({
  issuer: z.string(),
  subject: z.string(),
  groups: z.array(z.string()),
  mayReturn: z.boolean().optional(),
});
type Link = z.infer<typeof linkSchema>;
export type Person = Link & { name: string; unverified?: string[]; hasOverage?: boolean };
type Editor = Pick<AccountEditor, 'directory' | 'load' | 'write'>;

function peopleOf({ directory }: Editor): { username: string; sso: Link; isRemoved: boolean }[] {
  return [...directory.records].flatMap(([username, { sso, isRemoved }]) => {
    const link = sso ? linkSchema.safeParse(sso).data : undefined;
    return link ? { username, sso: link, isRemoved } : [];
  });
}

/** The highest role among a person's groups, with the scopes of only the groups that have that role. */
function accessOf(settings: SsoSettings | undefined, { issuer, groups }: Link) {
  const rules =
    settings?.provider.issuer === issuer ? settings.groups.filter(({ group }) => groups.includes(group)) : [];
  const role = SSO_ROLES.find((each) => rules.some((rule) => rule.role === each));
  const scopes = rules.filter((rule) => rule.role === role).map(({ scope }) => scope);
  const union = (key: 'locations' | 'devices' | 'sites'): string[] =>
    [...new Set(scopes.flatMap((scope) => scope?.[key] ?? []))].sort();
  const sites = union('sites');
  const scope = scopes.includes(undefined)
    ? undefined
    : { locations: union('locations'), devices: union('devices'), ...(sites.length > 0 && { sites }) };
  // If the combined scope has more entries than a scope may have, the person gets no access.
  return role && scopeSchema.optional().safeParse(scope).success ? { role, scope } : undefined;
}

/**
 * The allowed groups that a person is in. `/NAME` also matches `NAME`, but only in a claim that holds groups: in a claim such as `email`, a
 * value with a leading slash could belong to another person.
 */
function allowedAmong({ provider, groups, pathGroups = [] }: SsoSettings, received: string[]): string[] {
  const paths = /group/i.test(provider.groupsClaim) ? pathGroups : [];
  return groups
    .map(({ group }) => group)
    .filter((group) => received.includes(group) || (paths.includes(group) && received.includes(`/${group}`)));
}

/** Counts on from the last removal instead of reading the clock, so that an operator's concurrent removal is the later one. */
const lapse = (editor: Editor, username: string, sso: Link) =>
  editor.write(username, {
    role: 'reader',
    passwordHash: undefined,
    isRemoved: true,
    removedMs: (editor.directory.records.get(username)?.removedMs ?? 0) + 1,
    sso: { ...sso, mayReturn: true },
  });

/** Creates or updates the account of a person who has logged in. Throws SSO_FAILED if they get none. */
export async function admit(editor: Editor, settings: SsoSettings, person: Person) {
  const { issuer, subject, name, groups, unverified = [] } = person;
  const { directory } = editor;
  const sso = { issuer, subject, groups: allowedAmong(settings, groups) };
  const people = peopleOf(editor);
  const known = people.find((each) => each.sso.issuer === issuer && each.sso.subject === subject);
  const access = accessOf(settings, sso);
  if (known?.isRemoved && !known.sso.mayReturn)
    throw new LatticeError('SSO_FAILED', `An operator has removed your account, ${known.username}.`);
  if (access === undefined) {
    if (known?.isRemoved === false) await lapse(editor, known.username, sso);
    if (unverified.length > 0)
      throw new LatticeError(
        'SSO_FAILED',
        `The provider has not verified ${unverified[0]}. Verify it, or ask an operator.`,
      );
    if (person.hasOverage)
      throw new LatticeError(
        'SSO_FAILED',
        'You are in too many groups for the provider to list. Ask an operator to have it send only the groups assigned to the application.',
      );
    const cause =
      groups.length === 0 ? 'The provider lists no groups for you' : 'None of your groups may use this site';
    throw new LatticeError('SSO_FAILED', `${cause}. Ask an operator for access.`);
  }
  if (known === undefined && people.filter(({ isRemoved }) => !isRemoved).length >= PEOPLE_MAX)
    throw new LatticeError('SSO_FAILED', `A site can have at most ${PEOPLE_MAX} single sign-on users.`);
  const username = known?.username ?? freeName(editor, name);
  await editor.load([username]);
  const account = directory.users.get(username);
  if (account && sameAccess(account, access) && isDeepStrictEqual(known?.sso, sso))
    return { username, ...access, updatedMs: directory.updatedMs(username) };
  // Keeps the existing password hash, since changing it would end the user's sessions.
  const passwordHash = account?.passwordHash ?? unmatchableHash();
  const { updatedMs } = await editor.write(username, { ...access, passwordHash, isRemoved: false, sso });
  return { username, ...access, updatedMs };
}

function freeName({ directory }: Editor, name: string): string {
  const stem =
    name
      .normalize('NFKD')
      .replace(/@.*|\p{M}/gu, '')
      .toLowerCase()
      .match(/[\w.]+/g)
      ?.join('-')
      .slice(0, 48) ?? 'user';
  for (let number = 1; ; number++) {
    const username = `${stem}${number > 1 ? `-${number}` : ''}@sso`;
    if (!directory.records.has(username) && !directory.users.has(username)) return username;
  }
}

/** Applies changed settings to the accounts, by each person's groups at their last login. */
export async function reconcile(editor: Editor, settings: SsoSettings | undefined): Promise<void> {
  for (const { username, sso } of peopleOf(editor)) {
    const [account, access] = [editor.directory.users.get(username), accessOf(settings, sso)];
    if (account === undefined) continue;
    if (access === undefined) await lapse(editor, username, sso);
    else if (!sameAccess(account, access)) await editor.write(username, { ...access, isRemoved: false });
  }
}

/** Lets a removed single sign-on user log in again. Throws ACCOUNT_NOT_FOUND if no removed user has this name. */
export async function readmit(editor: Editor, username: string): Promise<void> {
  const person = peopleOf(editor).find((each) => each.username === username && each.isRemoved);
  if (!person) throw new LatticeError('ACCOUNT_NOT_FOUND', `No removed single sign-on user is named ${username}.`);
  await lapse(editor, username, person.sso);
}
