import { existsSync } from 'node:fs';
import { join, resolve, sep } from 'node:path';
import { z } from 'zod';
import { loadConfig } from '../../base/config/index.ts';
import { LatticeError } from '../../base/errors/index.ts';
import { keyFor } from '../../base/files/index.ts';
import { inputsSchema } from '../../inputs/index.ts';
import { type TlsSettings, tlsSettingsSchema } from '../../net/tls/index.ts';
import { SETTINGS_MIRROR } from './mirrors.ts';
import { readEngines, type SavedEngines } from './saved-engines.ts';

type Settings = Record<string, unknown>;

const settingsSchema = z
  .object({ inputs: inputsSchema.unwrap().optional(), tls: tlsSettingsSchema.optional() })
  .catchall(
    z
      .record(z.string(), z.unknown())
      .refine((section) => !('inputs' in section), 'move inputs to the top level; brokers and gateways share it')
      .refine((section) => !('tls' in section), 'move tls to the top level; all parts share it'),
  );

export type ProcessKind = 'store' | 'broker' | 'gateway' | 'console' | 'shim';

export interface ProcessConfig {
  /** Also names the process's configuration file and log. */
  name: string;
  kind: ProcessKind;
  config: Record<string, unknown>;
}

export interface SettingsFile {
  file: string;
  sections: z.output<typeof settingsSchema>;
  /** The saved --store, --etcd and --zookeeper options. */
  engines?: SavedEngines | undefined;
}

/** Reads `file`, or else the data folder's settings.yaml, which need not exist. Throws CONFIG_INVALID, CONFIG_UNREADABLE. */
export function loadSettings(dataDir: string, file?: string): SettingsFile {
  const engines = readEngines(dataDir);
  if (file !== undefined) return { file, sections: loadConfig(file, settingsSchema), engines };
  return { file: join(dataDir, 'settings.yaml'), sections: readSettings(dataDir), engines };
}

/**
 * Applies settings.yaml to the configurations: first the section for a kind of process (`gateway`), then the one for its name
 * (`gateway-2`). Objects are merged; other values are replaced. Throws CONFIG_INVALID, CONFIG_UNREADABLE.
 */
export function withSettings(
  dataDir: string,
  configs: readonly ProcessConfig[],
  { file, sections } = loadSettings(dataDir),
): ProcessConfig[] {
  const { inputs } = sections;
  const known = new Set([...configs.flatMap(({ kind, name }) => [kind, name]), 'inputs', 'tls']);
  const unknown = Object.keys(sections).find((section) => !known.has(section));
  if (unknown !== undefined) {
    throw new LatticeError(
      'CONFIG_INVALID',
      `${file}: unknown section ${unknown}; expected one of ${[...known].join(', ')}.`,
    );
  }
  // Passes a store's configured retention to the gateways, so that they treat it as fixed. A change made through a gateway would not last,
  // since the store reapplies its configured value at every start.
  const storeHours = configs
    .flatMap(({ kind, name }) => (kind === 'store' ? [sections[name], sections[kind]] : []))
    .map((section) => Object(section?.['retention'])['durationHours'])
    .find((hours) => typeof hours === 'number' && hours > 0);
  // A store writes backups to the machine's folders, so it follows the gateways' restriction.
  const localOnly = configs.some(
    ({ kind, name }) =>
      kind === 'gateway' && Object(merged(sections[kind] ?? {}, sections[name] ?? {})['admin']).localOnly,
  );
  const derived: Record<string, Settings> = {
    gateway: storeHours ? { retention: { storeHours } } : {},
    store: localOnly ? { admin: { localOnly } } : {},
  };
  return configs.map((process) => {
    const { kind, name } = process;
    const config = merged(process.config, derived[kind] ?? {});
    const byKind = merged(
      inputs && (kind === 'broker' || kind === 'gateway') ? { ...config, inputs } : config,
      sections[kind] ?? {},
    );
    return { ...process, config: withMeshKey(dataDir, name === kind ? byKind : merged(byKind, sections[name] ?? {})) };
  });
}

/** Gives the mesh's encryption key to a process whose data folder is configured outside the mesh's, so that it stays encrypted. */
function withMeshKey(meshDir: string, config: Settings): Settings {
  const { dataDir } = config;
  if (typeof dataDir !== 'string' || resolve(dataDir).startsWith(resolve(meshDir) + sep)) return config;
  const key = keyFor(meshDir);
  return key === undefined ? config : { encryptionKeyFile: key.file, ...config };
}

/** The sections of settings.yaml, if there is one. Throws CONFIG_INVALID, CONFIG_UNREADABLE. */
export function readSettings(dataDir: string): z.output<typeof settingsSchema> {
  const file = join(dataDir, 'settings.yaml');
  if (!existsSync(file)) return {};
  return loadConfig(file, settingsSchema, undefined, SETTINGS_MIRROR);
}

/** The `tls` section, with its paths relative to the data folder. */
export function tlsSettingsOf(dataDir: string, { sections }: SettingsFile): TlsSettings {
  const { required = false, ...files } = sections.tls ?? {};
  return {
    required,
    ...Object.fromEntries(Object.entries(files).map(([key, file = '']) => [key, resolve(dataDir, file)])),
  };
}

/** The address on which a process accepts clients; undefined if it accepts none. */
export function listenHostOf({ kind, config }: ProcessConfig): string | undefined {
  const listener = config[kind === 'gateway' ? 'http' : 'listen'];
  return isGroup(listener) && typeof listener['host'] === 'string' ? listener['host'] : undefined;
}

/** Merges objects recursively, except that one with a different driver replaces the base. */
export function merged(base: Settings, over: Settings): Settings {
  if (over['driver'] !== undefined && over['driver'] !== base['driver']) return over;
  const result = { ...base };
  for (const [name, value] of Object.entries(over)) {
    const before = base[name];
    result[name] = isGroup(before) && isGroup(value) ? merged(before, value) : value;
  }
  return result;
}

function isGroup(value: unknown): value is Settings {
  return typeof value === 'object' && value !== null && !Array.isArray(value);
}
