import { readFile } from 'node:fs/promises';
import { stringify } from 'yaml';
import { type Grants, isReservedName, NO_GRANTS } from '../../../core/auth/index.ts';
import { decodeText } from '../../../core/bytes/index.ts';
import { io } from '../../../core/command/io.ts';
import { LatticeError, messageOf } from '../../../core/errors/index.ts';
import { AccountAdmin, type AccountOptions, validGrants } from '../../clients/account-admin.ts';
import { grantLines } from '../device/acl.ts';
import { deviceNames } from '../device/list.ts';
import type { Audited } from '../device/lock-out.ts';
import { combine, type MosquittoAcl, parseAclFile, parsePasswordFile } from './mosquitto-files.ts';

interface ImportOptions extends AccountOptions {
  acl?: string;
  skipExisting: boolean;
  dryRun: boolean;
}

/** The ACL that Mosquitto gives every user when it has no `acl_file`. */
const UNRESTRICTED: Grants = { publish: ['#'], subscribe: ['#', '$SYS/broker/#'], deny: [] };
const PROGRESS_USERS = 100;

export async function userImport(file: string, options: ImportOptions, audited: Audited): Promise<number> {
  const hashes = parsePasswordFile(await read(file), file);
  const aclFile = options.acl === undefined ? undefined : parseAclFile(await read(options.acl), options.acl);
  return AccountAdmin.run(options, async (admin) => {
    const skipped = await takenNames(admin, [...hashes.keys()], options.skipExisting);
    const warnings = [
      ...skipped.map((name) => `${name} was skipped: the name is in use.`),
      ...(aclFile
        ? fileWarnings(aclFile, hashes)
        : ['Without --acl, new users may use every topic except control topics.']),
    ];
    const users = [...hashes.keys()]
      .filter((username) => !skipped.includes(username))
      .map((username) => ({
        username,
        role: 'client' as const,
        acl: aclFile
          ? grantsOf(aclFile, username, warnings)
          : (admin.directory.records.get(username)?.acl ?? UNRESTRICTED),
      }));
    const write = async (): Promise<void> => {
      for (const [done, { username, role, acl }] of users.entries()) {
        if (done > 0 && done % PROGRESS_USERS === 0) io().stderr.write(`${done} of ${users.length} users\n`);
        await admin.write(username, {
          role,
          acl,
          passwordHash: hashes.get(username),
          isImported: true,
          isRemoved: false,
        });
      }
    };
    if (!options.dryRun) await audited(options.data, { act: 'user.import', details: { users: users.length } }, write);
    const lines = [
      ...users.map(({ username, acl }) => `${username}${grantLines(acl)}`),
      `\n${options.dryRun ? 'Would import' : 'Imported'} ${users.length} of ${hashes.size} users with the role client.`,
      ...warnings,
    ];
    return { json: { users, skipped, warnings, isDryRun: options.dryRun }, text: lines.join('\n') };
  });
}

function read(file: string): Promise<string> {
  return readFile(file)
    .then(decodeText)
    .catch((cause: unknown) => {
      throw new LatticeError('CONFIG_UNREADABLE', `Cannot read ${file}: ${messageOf(cause)}`, { cause });
    });
}

/** The names already in use, other than by an earlier import (which is replaced). Throws ACCOUNT_EXISTS unless `maySkip`. */
async function takenNames(admin: AccountAdmin, names: string[], maySkip: boolean): Promise<string[]> {
  const { users, records } = admin.directory;
  const devices = await deviceNames(admin);
  const taken = names.filter(
    (name) => !records.get(name)?.isImported && (isReservedName(name) || users.has(name) || devices.has(name)),
  );
  if (taken.length === 0 || maySkip) return taken;
  const remedy = 'Nothing was imported; --skip-existing imports the others.';
  throw new LatticeError('ACCOUNT_EXISTS', `These names are in use: ${taken.join(', ')}. ${remedy}`);
}

function grantsOf({ users, patterns }: MosquittoAcl, username: string, warnings: string[]): Grants {
  const { grants, stricter } = combine(users.get(username) ?? NO_GRANTS, patterns);
  for (const filter of stricter) {
    warnings.push(`${username}: \`pattern deny ${filter}\` overrides the user's own topics, unlike in Mosquitto.`);
  }
  if (
    username.includes('/') &&
    Object.values(patterns)
      .flat()
      .some((filter) => filter.includes('%u'))
  ) {
    warnings.push(
      `${username}: %u allows nothing for a name with a slash; grant its topics with \`lattice user acl\`.`,
    );
  }
  if (grants.publish.length + grants.subscribe.length === 0) warnings.push(`${username} may use no topic.`);
  return validGrants(grants);
}

function fileWarnings({ users, anonymous, patterns, warnings }: MosquittoAcl, hashes: Map<string, string>): string[] {
  const unknown = [...users.keys()].filter((name) => !hashes.has(name));
  const all = [...warnings, ...unknown.map((name) => `${name} was skipped: it has an ACL but no password.`)];
  if (anonymous.publish.length + anonymous.subscribe.length === 0) return all;
  const { publish, subscribe, deny } = combine(anonymous, patterns).grants;
  const acl = [
    ...publish.map((allow) => ({ allow, access: 'publish' })),
    ...subscribe.map((allow) => ({ allow, access: 'subscribe' })),
    ...deny.map((filter) => ({ deny: filter })),
  ].map((rule) => ({ ...rule, roles: ['anonymous'] }));
  const settings = stringify({ broker: { allowAnonymous: true, acl } });
  return [
    ...all,
    `The rules for anonymous clients were not applied. To use them, add this to settings.yaml:\n\n${settings}`,
  ];
}
