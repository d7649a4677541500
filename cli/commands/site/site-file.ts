import { lstatSync, mkdirSync, readFileSync, realpathSync, statSync, writeFileSync } from 'node:fs';
import { basename, dirname, join, relative, resolve, sep } from 'node:path';
import { isDeepStrictEqual } from 'node:util';
import { stringify } from 'yaml';
import { decodeText, withoutFinalBlankLines } from '../../../core/base/bytes/index.ts';
import { io } from '../../../core/base/command/io.ts';
import { count, oneLine, printResult, table } from '../../../core/base/command/output.ts';
import { parseYaml } from '../../../core/base/config/index.ts';
import { EXIT, LatticeError, messageOf } from '../../../core/base/errors/index.ts';
import {
  type ApplyResult,
  type Remark,
  SITE_FILE,
  SITE_FILE_BYTES_MAX,
  type SiteChange,
  type Waiting,
} from '../../../core/operations/site-file.ts';
import { callSite } from '../../clients/gateway-api.ts';

const [FILE, SCHEMA_FILE] = ['site.yaml', 'site.schema.json'];
const WAITING_SHOWN_MAX = 20;

type Options = { data: string; json?: boolean };
type ApplyOptions = Options & { dryRun?: boolean; prune?: boolean; yes?: boolean };

interface Origin {
  folder: string;
  /** Where the reference is in the site file. */
  path: Remark['path'];
}

/** What an object such as `{ fromFile: codec.js }` stands for. Undefined leaves it to the gateway, which may have the secret. */
const REFERENCES: Record<string, (argument: string, origin: Origin) => unknown> = {
  // CI systems give a secret that is missing as an empty variable.
  fromEnv: (name) => process.env[name] || undefined,
  fromFile(name, { folder, path }) {
    const file = resolve(folder, name);
    // A reviewer of the site file sees `../` or an absolute path, but not where a link leads.
    if (isIn(folder, file) && !staysIn(folder, file))
      throw new Error(`${name} is a link that leaves the folder. Write the path of its target instead.`);
    const text = readText(file);
    // An editor ends a password's file with a line break, while a program's text must stay as it is.
    return /^(codec|proto|ca)$/.test(String(path.at(-1))) ? text : withoutFinalBlankLines(text);
  },
};

const isIn = (folder: string, path: string): boolean => relative(folder, path).split(sep)[0] !== '..';

/** Whether a path, which need not exist yet, is in the folder once links are followed. */
function staysIn(folder: string, path: string): boolean {
  if (!isIn(folder, path)) return false;
  if (relative(folder, path) === '') return true;
  if (!lstatSync(path, { throwIfNoEntry: false })) return staysIn(folder, dirname(path));
  return statSync(path, { throwIfNoEntry: false }) !== undefined && isIn(realpathSync(folder), realpathSync(path));
}

function readText(file: string): string {
  const stats = statSync(file);
  if (stats.size > SITE_FILE_BYTES_MAX || stats.isCharacterDevice())
    throw new Error(`${file} is not a file of up to 16 MiB`);
  return decodeText(readFileSync(file));
}

/** Reads a site file, or the one in a folder, with what it refers to. `placed` puts the file and line before a remark. */
export async function loadSiteFile(given: string, options: ApplyOptions) {
  const file = statSync(given, { throwIfNoEntry: false })?.isDirectory() ? join(given, FILE) : given;
  let text: string;
  try {
    text = readText(file);
  } catch (cause) {
    throw new LatticeError('CONFIG_UNREADABLE', `${file}: ${messageOf(cause)}.`, { cause });
  }
  const { value, lineOf } = parseYaml(text, file);
  const placed = ({ path, message }: Remark): string =>
    path.length === 0 ? `${file}: ${message}` : `${file}:${lineOf(path) ?? 1}: ${path.join('.')}: ${message}`;
  const errors: Remark[] =
    value?.constructor === Object ? [] : [{ path: [], message: 'It must have sections, such as `rules:`.' }];
  const uploads: (() => Promise<void>)[] = [];
  const resolved = async (part: unknown, path: Remark['path']): Promise<unknown> => {
    if (typeof part === 'number' && !Number.isFinite(part)) errors.push({ path, message: 'must be a finite number' });
    if (part && /^profiles\.\d+\.program$/.test(path.join('.')) && !Object(part).digest) {
      const { declaredProgram } = await import('../deploy/program.ts');
      const declared = await declaredProgram(part, dirname(file), { data: options.data }).catch((error) => {
        errors.push({ path, message: messageOf(error) });
      });
      if (declared) uploads.push(declared.upload);
      return declared?.program;
    }
    if (typeof part !== 'object' || part === null) return part;
    // As in a Compose file, a top-level `x-` key only holds anchors.
    const entries = Object.entries(part).filter(([key]) => path.length > 0 || !key.startsWith('x-'));
    const [key = '', argument] = entries.length === 1 ? entries[0]! : [];
    try {
      const origin = { folder: dirname(file), path };
      if (Object.hasOwn(REFERENCES, key)) return (await REFERENCES[key]!(String(argument), origin)) ?? part;
    } catch (error) {
      errors.push({ path, message: messageOf(error) });
    }
    for (const entry of entries)
      entry[1] = await resolved(entry[1], [...path, Array.isArray(part) ? Number(entry[0]) : entry[0]]);
    return Array.isArray(part) ? entries.map(([, each]) => each) : Object.fromEntries(entries);
  };
  const site = (await resolved(value, [])) as Record<string, unknown>;
  const refuse = (all: Remark[], outcome = 'Nothing was changed.'): void => {
    const lines = all.toSorted((a, b) => (lineOf(a.path) ?? 0) - (lineOf(b.path) ?? 0)).map(placed);
    if (all[0])
      throw new LatticeError('CONFIG_INVALID', `\n${lines.join('\n')}\n${outcome}`, {
        remedy: 'Correct the file, and apply it again.',
      });
  };
  refuse(errors);
  return { site, placed, refuse, uploads };
}

export async function apply(options: ApplyOptions, given: string, show = printText(options)): Promise<ApplyResult> {
  const { site, placed, refuse, uploads } = await loadSiteFile(given, options);
  const request = (dryRun: boolean) =>
    callSite(options, SITE_FILE.apply, { body: { site, dryRun, prune: options.prune, confirm: options.yes } });
  const planned = await request(true);
  refuse(planned.errors);
  const warn = (all: Remark[]): void => {
    for (const [first, ...same] of Map.groupBy(all, ({ message }) => message).values())
      io().stderr.write(`Warning: ${placed(first!)}${same[0] ? ` (Also for ${count(same.length)} more.)` : ''}\n`);
  };
  warn(planned.warnings);
  if (planned.changes[0]) show(`${planned.changes.map(changeText).join('\n')}\n`);
  for (const upload of options.dryRun ? [] : uploads) await upload();
  const total = planned.changes.length;
  for (let left = options.dryRun ? 0 : total; left > 0;) {
    const { errors, warnings, changes, written } = await request(false);
    const added = warnings.filter((one) => !planned.warnings.some((other) => isDeepStrictEqual(one, other)));
    warn(added);
    planned.warnings.push(...added);
    planned.written += written;
    refuse(errors, planned.written > 0 ? `${planned.written} of ${total} changes were written.` : undefined);
    if (changes.length - written >= left) refuse([{ path: [], message: 'Someone else keeps changing the site.' }], '');
    left = changes.length - written;
    if (left > 0) io().stderr.write(`${count(total - left)} of ${count(total)} changes are written …\n`);
  }
  const counts = Object.entries(Object.groupBy(planned.changes, ({ action }) => action));
  const done = counts.map(([action, all]) => `${count(all.length)} ${options.dryRun ? `to ${action}` : DONE[action]}`);
  if (planned.waiting[0]) show(`${waitingText(planned.waiting, WAITING_SHOWN_MAX)}\n`);
  show(
    total === 0 ? 'The site matches the file.' : `${done.join(', ')}.${options.dryRun ? ' Nothing was changed.' : ''}`,
  );
  return planned;
}

export async function applyCommand(options: ApplyOptions, file = '.'): Promise<number> {
  const result = await apply(options, file);
  if (options.json) printResult(true, result, '');
  return options.dryRun && result.changes.length > 0 ? EXIT.drift : EXIT.ok;
}

const DONE: Record<string, string> = { add: 'added', change: 'changed', remove: 'removed' };
const printText =
  ({ json }: Options) =>
  (text: string): void =>
    void (json || io().stdout.write(`${text}\n`));

function changeText({ section, id, action, fields }: SiteChange): string {
  const text = (value: unknown): string => (value === undefined ? '(none)' : oneLine(JSON.stringify(value), 2_000));
  const lines = fields
    .filter(({ after }) => action !== 'add' || after !== id)
    .map(
      ({ field, before, after }) => `\n    ${field}: ${action === 'add' ? '' : `${text(before)} -> `}${text(after)}`,
    );
  return `${{ add: '+', change: '~', remove: '-' }[action]} ${section} ${oneLine(id)}`.trimEnd() + lines.join('');
}

function waitingText(all: Waiting[], max = all.length): string {
  const rows = all
    .slice(0, max)
    .map(({ section, id, waitsFor, hint = '' }) => [`${section} ${id}`, waitsFor.join(', '), hint]);
  const more = all.length > max ? `\n… and ${count(all.length - max)} more; see \`lattice site waiting\`.` : '';
  return table(['WAITING', 'FOR', ''], rows) + more;
}

export async function listWaiting(options: Options): Promise<number> {
  const all = await callSite(options, SITE_FILE.waiting);
  return printResult(options.json, all, all[0] ? waitingText(all) : 'No record waits for a device.');
}

export async function exportSite(options: Options, target?: string): Promise<number> {
  const result = await callSite(options, SITE_FILE.export);
  const { site, files, variables, schema } = result;
  const style = { lineWidth: 0, aliasDuplicateObjects: false };
  const inlined = (_: unknown, value: unknown): unknown => files[Object(value).fromFile] ?? value;
  if (target === undefined) return printResult(options.json, result, stringify(site, inlined, style).trimEnd());
  const [folder, file] = /\.ya?ml$/i.test(target) ? [dirname(target), basename(target)] : [target, FILE];
  const all = {
    ...files,
    [SCHEMA_FILE]: `${JSON.stringify(schema, undefined, 2)}\n`,
    [file]: `# yaml-language-server: $schema=${SCHEMA_FILE}\n${stringify(site, style)}`,
  };
  const paths = Object.keys(all).map((name) => join(folder, name));
  const outside = paths.find((path) => !staysIn(folder, path));
  if (outside) throw new LatticeError('REFUSED_FOR_SAFETY', `${outside} leads out of ${folder}. Nothing was written.`);
  for (const [at, text] of Object.values(all).entries()) {
    mkdirSync(dirname(paths[at]!), { recursive: true });
    writeFileSync(paths[at]!, text);
  }
  const secrets = variables[0]
    ? `\nAnother site needs these secrets in the environment:\n  ${variables.join('\n  ')}`
    : '';
  return printResult(options.json, { files: paths, variables }, `Wrote ${paths.toReversed().join(', ')}.${secrets}`);
}
