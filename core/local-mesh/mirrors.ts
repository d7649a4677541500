import { createPrivateKey, X509Certificate } from 'node:crypto';
import { join } from 'node:path';
import { loadMirrored, type MirrorOptions, type SmallChange, unknownVersion } from '../files/index.ts';

/* The mirrored files of a mesh's or node's own folder. Each part repairs those in its folder. */

type Log = MirrorOptions['log'];

/** Users edit passwords and the console's token. One changed bit is damage even there. */
export const SECRETS_MIRROR: MirrorOptions = {
  isEdit: ({ before, to, isOneBit }) => /"(password|consoleToken)": *"[^"]*$/.test(before) && to !== '' && !isOneBit,
};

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
};

/** Restores damaged files, and adds missing mirrors. A file that is beyond repair is left for its reader to report. */
export async function repairMeshFiles(dataDir: string, log: Log): Promise<void> {
  for (const [name, options] of Object.entries(FILES)) {
    await loadMirrored(join(dataDir, name), (content) => check(name, content), { ...options, log }).catch(() => {});
  }
}

/** Call it once the settings have passed their checks, so that the mirror only ever holds valid ones. */
export async function repairSettings(dataDir: string, log: Log): Promise<void> {
  await loadMirrored(join(dataDir, 'settings.yaml'), String, { ...SETTINGS_MIRROR, log });
}

function check(name: string, content: Buffer): unknown {
  if (name.endsWith('.key')) return createPrivateKey(content);
  if (!name.endsWith('.json')) return new X509Certificate(content);
  const unknown = unknownVersion(JSON.parse(content.toString()).version ?? 1, [1]);
  if (unknown !== undefined) throw new Error(unknown);
  return content;
}

/** Users delete the last lines, and change single bits of numbers and values; not those of keys, booleans or white space. */
function isSettingsEdit({ before, from, to, isOneBit }: SmallChange): boolean {
  if (to === '') return before === '' || before.endsWith('\n');
  if (!isOneBit || /^\d\d$/.test(from + to)) return true;
  const word = `${/[a-z]*$/.exec(before.slice(-5))}${from}`;
  const isValue = /(:|- )[^\n{,]*$/.test(before);
  return isValue && !/[\s:,{}[\]"']/.test(from + to) && !'true'.startsWith(word) && !'false'.startsWith(word);
}
