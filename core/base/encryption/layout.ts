import { existsSync, readdirSync, statSync } from 'node:fs';
import { join } from 'node:path';

/* Lists the files to encrypt in a data folder. Any other file may be the user's, and is left alone. */
const PART_FOLDER = /^((broker|gateway|store)(-\d+)?|console|shim)$/;

const LOGS = [
  ...['journal', 'buffer', 'dead-letters', 'provisional', 'standby', 'consensus/log', 'consensus/former', 'state/log'],
  ...['log', 'readings', 'calls', 'hub-copies'],
];
const SET_ASIDE = /^\d{20}\.log\.set-aside$/;

const PART_FILES: Record<string, RegExp> = {
  '.': /^(checkpoint|kv-seed|ledger\.key|(accounts(-\d)?|alerts|automations|damage|engine-progress|enrolment|hub-series|hub-usage|kv-copy|login|progress|taken-over|settings|setup|sensor-names|under-way|uplink-progress)\.json)$/,
  consensus: /^snapshot$/,
  'consensus/former': /^snapshot$/,
  state: /^checkpoint$/,
  artifacts: /^[0-9a-f]{64}$/,
};
const MESH_FILES: Record<string, RegExp> = {
  '.': /^(secrets\.json|engines\.json|mesh\.json|operator\.key)$/,
  config: /^((broker|gateway|store)(-\d+)?|console|shim)\.yaml$/,
  node: /^(.+\.key|server(-rsa)?\.pem|(node|join|tokens|accounts(-\d)?)\.json)$/,
  'audit-pending': /\.json$/,
};
/** Matches the suffix that a mirror or an interrupted write adds to a file's name. */
const LEFTOVER = /(\.[0-9a-f-]{36})?(\.mirror)?((\.\d+-\d+)?\.tmp)?$/;

export interface FolderContents {
  /** The folder itself, and the folders of a mesh's processes. */
  parts: string[];
  logs: string[];
  /** Files that are written in one piece, unlike logs. */
  files: string[];
}

export function contentsOf(dataDir: string): FolderContents {
  const isMesh = ['secrets.json', 'layout.json', 'node'].some((name) => existsSync(join(dataDir, name)));
  const parts = [dataDir, ...(isMesh ? pathsIn(dataDir, (name) => PART_FOLDER.test(name)).filter(isFolder) : [])];
  // A copy of another broker's journal has a broker's layout.
  const folders = [...parts, ...parts.flatMap((part) => pathsIn(join(part, 'copies'), () => true))];
  const logs = folders.flatMap((part) => LOGS.map((log) => join(part, log))).filter(isFolder);
  const files = [
    ...(isMesh ? filesIn(dataDir, MESH_FILES) : []),
    ...folders.flatMap((part) => filesIn(part, PART_FILES)),
    ...logs.flatMap((log) => pathsIn(log, (name) => SET_ASIDE.test(name))),
  ];
  return { parts, logs, files };
}

function filesIn(root: string, names: Record<string, RegExp>): string[] {
  return Object.entries(names)
    .flatMap(([folder, pattern]) => pathsIn(join(root, folder), (name) => pattern.test(name.replace(LEFTOVER, ''))))
    .filter((path) => statSync(path, { throwIfNoEntry: false })?.isFile());
}

function pathsIn(folder: string, isWanted: (name: string) => boolean): string[] {
  return (isFolder(folder) ? readdirSync(folder) : []).filter(isWanted).map((name) => join(folder, name));
}

function isFolder(path: string): boolean {
  return existsSync(path) && statSync(path).isDirectory();
}
