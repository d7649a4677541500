import { readFile } from 'node:fs/promises';
import { stringify } from 'yaml';
import { type Grants, NO_GRANTS, validGrants } from '../../../core/auth/index.ts';
import { decodeText } from '../../../core/base/bytes/index.ts';
import { printResult } from '../../../core/base/command/output.ts';
import { LatticeError, messageOf } from '../../../core/base/errors/index.ts';
import { USERS } from '../../../core/operations/users.ts';
import { callSite } from '../../clients/gateway-api.ts';
import type { MeshOptions } from '../../clients/site.ts';
import { grantLines } from '../device/acl.ts';
import { combine, type MosquittoAcl, parseAclFile, parsePasswordFile } from './mosquitto-files.ts';

interface ImportOptions extends MeshOptions {
  acl?: string;
  skipExisting: boolean;
  dryRun: boolean;
}

export async function userImport(file: string, options: ImportOptions): Promise<number> {
  const hashes = parsePasswordFile(await read(file), file);
  const aclFile = options.acl === undefined ? undefined : parseAclFile(await read(options.acl), options.acl);
  const cautions = new Map<string, string[]>();
  const given = [...hashes].map(([username, passwordHash]) => ({
    username,
    passwordHash,
    acl: aclFile && grantsOf(aclFile, username, cautions.getOrInsert(username, [])),
  }));
  const { skipExisting, dryRun } = options;
  const { users, skipped } = await callSite(options, USERS.import, { body: { users: given, skipExisting, dryRun } });
  const warnings = [
    ...skipped.map((name) => `${name} was skipped: the name is in use.`),
    ...(aclFile
      ? fileWarnings(aclFile, hashes)
      : ['Without --acl, new users may use every topic except control topics.']),
    ...users.flatMap(({ username }) => cautions.get(username) ?? []),
  ];
  const lines = [
    ...users.map(({ username, acl }) => `${username}${grantLines(acl)}`),
    `\n${dryRun ? 'Would import' : 'Imported'} ${users.length} of ${hashes.size} users with the role client.`,
    ...warnings,
  ];
  return printResult(options.json, { users, skipped, warnings, isDryRun: dryRun }, lines.join('\n'));
}

function read(file: string): Promise<string> {
  return readFile(file)
    .then(decodeText)
    .catch((cause: unknown) => {
      throw new LatticeError('CONFIG_UNREADABLE', `Cannot read ${file}: ${messageOf(cause)}`, { cause });
    });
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
