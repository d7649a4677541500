import { createPrivateKey, X509Certificate } from 'node:crypto';
import { join } from 'node:path';
import { loadMirrored, type MirrorOptions, type SmallChange, unknownVersion } from '../../base/files/index.ts';

/* Repairs the mirrored files in a mesh's or node's top folder. Brokers, gateways and stores repair their own. */

type Log = MirrorOptions['log'];

/** Accepts changes to passwords and the console's token as user edits, unless only one bit changed, which is damage. */
export const SECRETS_MIRROR: MirrorOptions = {
  isEdit: ({ before, to, isOneBit }) => /"(password|consoleToken)": *"[^"]*$/.test(before) && to !== '' && !isOneBit,
};

/** The version of layout.json stands for the whole folder, since every release checks it before it starts. */
export const LAYOUT_VERSION = 2;

export const versionsOf = (file: string): unknown[] =>
  ({ 'secrets.json': [1, 2], 'layout.json': [1, 'trial', LAYOUT_VERSION] })[file] ?? [1];

export const SETTINGS_MIRROR: MirrorOptions = {
  isPlain: true,
  isDeletable: true,
  isHandWritten: true,
  isEdit: isSettingsEdit,
};

const FILES: Record<string, MirrorOptions> = {
  'secrets.json': SECRETS_MIRROR,
  'engines.json': {},
  'layout.json': { isPlain: true },
  'network.json': { isPlain: true },
  'operator.key': { isDeletable: true },
  'node/node.json': {},
  'node/tokens.json': {},
  'node/ca.crt': { isPlain: true },
  'node/ca.key': {},
  'node/node.crt': { isPlain: true },
  'node/node.key': {},
  'node/server.pem': {},
  'node/server-rsa.pem': {},
};

/** Restores damaged files, and adds missing mirrors. A file that is beyond repair is left for its reader to report. */
export async function repairMeshFiles(dataDir: string, log: Log): Promise<void> {
  for (const [name, options] of Object.entries(FILES)) {
    await loadMirrored(join(dataDir, name), (content) => check(name, content), { ...options, log }).catch(() => {});
  }
}

/** Call only after validating the settings, so that the mirror never holds invalid ones. */
export async function repairSettings(dataDir: string, log: Log): Promise<void> {
  await loadMirrored(join(dataDir, 'settings.yaml'), String, { ...SETTINGS_MIRROR, log });
}

function check(name: string, content: Buffer): unknown {
  if (name.endsWith('.key')) return createPrivateKey(content);
  if (!name.endsWith('.json')) return new X509Certificate(content);
  const unknown = unknownVersion(JSON.parse(content.toString()).version ?? 1, versionsOf(name));
  if (unknown !== undefined) throw new Error(unknown);
  return content;
}

/**
 * Deleted last lines and one-bit changes to numbers or values count as edits; one-bit changes to keys, booleans or white space
 * are damage.
 */
function isSettingsEdit({ before, from, to, isOneBit }: SmallChange): boolean {
  if (to === '') return before === '' || before.endsWith('\n');
  if (!isOneBit || /^\d\d$/.test(from + to)) return true;
  const word = `${/[a-z]*$/.exec(before.slice(-5))}${from}`;
  const isValue = /(:|- )[^\n{,]*$/.test(before);
  return isValue && !/[\s:,{}[\]"']/.test(from + to) && !'true'.startsWith(word) && !'false'.startsWith(word);
}
