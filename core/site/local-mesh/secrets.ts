import { existsSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { isDeepStrictEqual } from 'node:util';
import { z } from 'zod';
import {
  derivedPassword,
  generatePassword,
  hashPassword,
  issueLinkToken,
  previousSiteKeysSchema,
  verifyPassword,
} from '../../auth/index.ts';
import { errnoOf, LatticeError, messageOf } from '../../base/errors/index.ts';
import { readMirrored, writeMirrored } from '../../base/files/index.ts';
import { serial } from '../../base/structures/serial.ts';
import { systemClock } from '../../base/time/index.ts';
import { generateRsaKey, presentServerKey } from '../../net/tls/index.ts';
import { isMeshName } from '../../protocol/index.ts';
import { SITE } from './layout.ts';
import { SECRETS_MIRROR } from './mirrors.ts';

const accountSchema = z.object({
  username: z.string(),
  password: z.string(),
  passwordHash: z.string(),
  updatedMs: z.int().optional(),
  isRemoved: z.boolean().optional(),
  /** How often `key reset` has replaced the password. */
  resets: z.int().optional(),
});

export const secretsSchema = z.object({
  /** The site's name; absent for the default. It is in this file since it must reach every joining node and backup with the site key. */
  site: z.string().optional(),
  /** Machine passwords are derived from it. */
  siteKey: z.string().min(16),
  previousSiteKeys: previousSiteKeysSchema,
  keyGeneration: z.int().min(0).optional(),
  /**
   * The ECDSA and RSA keys of the nodes' TLS server certificates, which devices may pin. `generation` counts their rotations. Before the
   * first one, nodes may differ: one that had a certificate already keeps its keys.
   */
  serverKey: z.object({ pem: z.string(), rsaPem: z.string().optional(), generation: z.int().min(0) }).optional(),
  operator: accountSchema,
  /** The read-only account for dashboards. A file without it gets it at the next start. */
  reader: accountSchema.optional(),
  /** With the site key, it signs the console's login links. */
  consoleToken: z.string().min(16),
});

export type MeshSecrets = z.infer<typeof secretsSchema>;

/** Undefined before the first start. Throws CONFIG_UNREADABLE. */
export function readSecrets(dataDir: string): MeshSecrets | undefined {
  const path = secretsPath(dataDir);
  try {
    return secretsSchema.parse(JSON.parse(readMirrored(path, SECRETS_MIRROR).toString()));
  } catch (cause) {
    if (cause instanceof LatticeError) throw cause;
    if (errnoOf(cause) === 'ENOENT') return undefined;
    // Never regenerate over a damaged file: new secrets would lock out every device.
    throw new LatticeError('CONFIG_UNREADABLE', `${path}: ${messageOf(cause)}`, { cause });
  }
}

/** The site's name from the secrets file, or else the default name. Throws CONFIG_UNREADABLE if the file is unreadable or invalid. */
export function readSiteName(dataDir: string): string {
  return readSecrets(dataDir)?.site ?? SITE;
}

/** Throws USAGE for an invalid `--site`, and REFUSED_FOR_SAFETY if the folder's site has another name. */
export function checkSiteName(dataDir: string, wanted: string | undefined): void {
  if (wanted === undefined) return;
  if (!isMeshName(wanted) || !/^[a-z\d]/i.test(wanted))
    throw new LatticeError(
      'USAGE',
      '--site takes up to 64 letters, digits, "-", "_" and ".", and begins with a letter or digit.',
    );
  const site = readSecrets(dataDir) ? readSiteName(dataDir) : wanted;
  if (site === wanted) return;
  throw new LatticeError(
    'REFUSED_FOR_SAFETY',
    `${dataDir} holds the site ${site}, whose name is in its topics and stored readings and cannot change. Omit --site, or use an empty --data folder. At a hub, a site has the name of its invitation.`,
  );
}

/** Exists in a data folder while `lattice restore` fills it. */
export const RESTORE_FOLDER = 'restore.unfinished';

/** Creates the secrets on the first start, and applies a password that was edited in the file. */
export async function loadSecrets(dataDir: string, newSite = SITE): Promise<MeshSecrets> {
  if (existsSync(join(dataDir, RESTORE_FOLDER))) {
    throw new LatticeError(
      'REFUSED_FOR_SAFETY',
      `A restore into ${dataDir} did not finish; empty the folder and repeat it.`,
    );
  }
  const known = readSecrets(dataDir);
  const [operator, reader] = await Promise.all([
    settled('operator', known?.operator),
    settled('reader', known?.reader),
  ]);
  const secrets: MeshSecrets = {
    siteKey: newSiteKey(),
    consoleToken: generatePassword(),
    ...(known ?? (newSite !== SITE && { site: newSite })),
    operator,
    reader,
    serverKey: {
      ...(known?.serverKey ?? { pem: presentServerKey(siteDirOf(dataDir)), generation: 0 }),
      rsaPem: known?.serverKey?.rsaPem ?? generateRsaKey(),
    },
  };
  if (operator !== known?.operator || reader !== known.reader) await saveSecrets(dataDir, secrets);
  // A node must start on a full disk. Its certificate's file keeps the key until the next start.
  else if (known.serverKey?.rsaPem === undefined) await saveSecrets(dataDir, secrets).catch(() => {});
  return secrets;
}

/** Depends on the site key too, since `consoleToken` alone may be known from a log. */
export const accessTokenOf = ({ siteKey, consoleToken }: Pick<MeshSecrets, 'siteKey' | 'consoleToken'>): string =>
  derivedPassword(siteKey, 'console', `access/${consoleToken}`);

/** A new login link to the console at `origin`. */
export const loginLink = (origin: string, secrets: MeshSecrets): string =>
  `${origin}/?token=${issueLinkToken(accessTokenOf(secrets), systemClock.wallMs())}`;

export function newSiteKey(): string {
  return `${generatePassword()}${generatePassword()}`;
}

export async function saveSecrets(dataDir: string, secrets: MeshSecrets): Promise<void> {
  // Version 2 is a file with a site name.
  const file = secrets.site === undefined ? secrets : { version: 2, ...secrets };
  await writeMirrored(secretsPath(dataDir), `${JSON.stringify(file, null, 2)}\n`);
}

const inTurn = serial();

/** Changes secrets.json in one atomic write; calls in one process take turns. Undefined without that file. Throws CONFIG_UNREADABLE. */
export function updateSecrets(
  dataDir: string,
  change: (secrets: MeshSecrets) => MeshSecrets | Promise<MeshSecrets>,
): Promise<MeshSecrets | undefined> {
  return inTurn(async () => {
    const secrets = readSecrets(dataDir);
    const updated = secrets && secretsSchema.parse(await change(secrets));
    if (updated && !isDeepStrictEqual(updated, secrets)) await saveSecrets(dataDir, updated);
    return updated;
  });
}

async function settled(username: string, known: MeshSecrets['reader']): Promise<MeshSecrets['operator']> {
  if (known === undefined) {
    const password = generatePassword();
    return { username, password, passwordHash: await hashPassword(password) };
  }
  if (await verifyPassword(known.password, known.passwordHash)) return known;
  const updatedMs = Math.max(Math.round(systemClock.wallMs()), (known.updatedMs ?? 0) + 1);
  return { ...known, passwordHash: await hashPassword(known.password), updatedMs };
}

export function secretsPath(dataDir: string): string {
  return join(dataDir, 'secrets.json');
}

/** Changes whenever secrets.json is written. */
export function secretsVersion(dataDir: string): string {
  const file = statSync(secretsPath(dataDir), { throwIfNoEntry: false });
  return `${file?.ino} ${file?.ctimeMs}`;
}

export const siteDirOf = (dataDir: string): string => join(dataDir, 'node');
