import { dirname, join } from 'node:path/posix';
import { parse } from 'yaml';
import { registerMapSchema } from '../../core/inputs/modbus/index.ts';
import { merged } from '../../core/site/local-mesh/settings.ts';
import type { CommandNode } from './command-tree.ts';
import { CONFIG_SCHEMAS } from './reference/configuration.ts';
import { anchorOf } from './reference/page.ts';

/* Checks of one Markdown page. Each returns the problems that it finds. */

/** Every path in the repository, with the text of the Markdown files. */
export type Repository = ReadonlyMap<string, string>;

const FENCE = /^ *```(.*)\n([\s\S]*?)^ *```$/gm;
const SPAN = /`([^`]+)`/g;

const captures = (text: string, pattern: RegExp): string[] => [...text.matchAll(pattern)].map((match) => match[1]!);
const proseOf = (text: string): string => text.replace(FENCE, '').replace(/\n(\n {4}.*)+/g, '');

function exists(repository: Repository, path: string): boolean {
  const folder = join(path, '/');
  return folder === './' || repository.has(path) || [...repository.keys()].some((file) => file.startsWith(folder));
}

function anchorsOf(text: string): string[] {
  const headings = captures(proseOf(text), /^#+ (.*)/gm).map((heading) => anchorOf(heading.replace(/\]\(.*?\)/g, '')));
  return headings.map((anchor, index) => {
    const repeats = headings.slice(0, index).filter((earlier) => earlier === anchor).length;
    return repeats === 0 ? anchor : `${anchor}-${repeats}`;
  });
}

export function brokenLinks(file: string, repository: Repository): string[] {
  const prose = proseOf(repository.get(file)!).replace(SPAN, '');
  return captures(prose, /(?:\]\(|^\[[^\]^]+\]: +|(?:href|src)=")([^\s)"]+)/gm).filter((link) => {
    if (/^[a-z]+:/.test(link)) return false;
    const [path, anchor] = decodeURI(link).split('#');
    const target = path ? join(dirname(file), path) : file;
    if (!exists(repository, target)) return true;
    return anchor !== undefined && target.endsWith('.md') && !anchorsOf(repository.get(target)!).includes(anchor);
  });
}

/** A source file or page, named with or without its folders. Declaration files are skipped, since releases record them as fixtures. */
const SOURCE_FILE = /^\w[\w./{},-]*(?<!\.d)\.(tsx?|js|md)$/;

/**
 * A code span that starts with a top-level folder must be a repository path, and any other source file must be the end of one.
 * `{a,b}` expands; a glob counts up to its last fixed folder.
 */
export function missingPaths(file: string, repository: Repository): string[] {
  const expand = (path: string): string[] => {
    const [braces, choices] = /\{([^}]*,[^}]*)\}/.exec(path) ?? [];
    return braces ? choices!.split(',').flatMap((choice) => expand(path.replace(braces, choice))) : [path];
  };
  const isMissing = (path: string): boolean =>
    /^\.?[\w-]+\/\S*$/.test(path) && exists(repository, path.split('/')[0]!)
      ? !exists(repository, path.replace(/[^/]*[*{<].*/, ''))
      : SOURCE_FILE.test(path) && ![...repository.keys()].some((known) => `/${known}`.endsWith(`/${path}`));
  return captures(proseOf(repository.get(file)!), SPAN)
    .flatMap(expand)
    .filter(isMissing);
}

/** Checks the `lattice ...` commands in code blocks and code spans. */
export function invalidCommands(text: string, root: CommandNode): string[] {
  const blocks = [...text.matchAll(FENCE)].map(([, info, body]) =>
    // In help text, examples start with `$`, and their explanation follows after two spaces.
    info === 'text' ? captures(body!, /^ *\$ (.+?)(?: {2}|$)/gm).join('\n') : body!,
  );
  const indented = captures(text.replace(FENCE, ''), /^ {4}(.*)/gm);
  const spans = captures(proseOf(text), SPAN).map((span) => span.replaceAll('\n', ' '));
  const code = [...blocks, ...indented, ...spans].join('\n').replaceAll('\\\n', ' ');
  const start = /(?:^|[|;&(]|\$ |sudo |-- ) *(?:\w+=\S+ )*(?:lattice|(?:node |\.\/)bin\/lattice\.js)(?= (.*))/gm;
  return captures(code, start).flatMap((line) => {
    const words: string[] = line.match(/(?:'[^']*'|"[^"]*"|\$\([^)]*\)|[^\s;)])+|[;)]/g) ?? [];
    const end = words.findIndex((word) => /^([#|;&)]|\d?>|(<|--|\\|\.\.\.|…)$)/.test(word));
    const unknown = unknownWord(end < 0 ? words : words.slice(0, end), root);
    return unknown === undefined ? [] : [`${unknown} in: lattice ${line}`];
  });
}

function unknownWord(
  words: string[],
  command: CommandNode,
  inherited: CommandNode['options'] = [],
): string | undefined {
  const options = [...command.options, ...inherited];
  const fallback = command.commands.find(({ isDefault }) => isDefault);
  let argumentsLeft = command.argumentsMax ?? Infinity;
  for (let at = 0; at < words.length; at++) {
    const word = words[at]!;
    const child = command.commands.find(({ names }) => names.includes(word));
    if (child !== undefined) return unknownWord(words.slice(at + 1), child, options);
    const [flag, value] = word.split('=');
    const option = options.find(({ short, long }) => flag === short || flag === long);
    const hasValue = (): boolean => /^[^-]/.test(words[at + 1] ?? '');
    if (option !== undefined) {
      if (value === undefined && (option.required || (option.optional && hasValue()))) at++;
      while (option.variadic && hasValue()) at++;
    } else if (command.commands.length > 0 && /^(help|COMMAND|<command>)$/.test(word)) continue;
    else if (fallback !== undefined) return unknownWord(words.slice(at), fallback, options);
    else if (/^-\D/.test(word) || argumentsLeft-- === 0) return word;
  }
  return undefined;
}

type Config = Record<string, unknown>;

const common = { site: 'home', siteKey: 'a-long-enough-secret', dataDir: 'data' };
const listen = { port: 0 };
const store = { url: 'http://127.0.0.1:8086', database: 'lattice' };

/** A minimal valid configuration for each process. Examples in the docs may be fragments, so they are merged over these. */
const MINIMAL: Record<string, Config> = {
  broker: { ...common, id: 'broker-1', listen },
  gateway: {
    admin: { meshDir: 'data' },
    ...common,
    id: 'gateway-1',
    http: listen,
    members: ['gateway-1'],
    broker: { url: 'mqtt://127.0.0.1' },
    store,
  },
  store: { ...common, listen },
  console: {
    ...common,
    listen,
    accessToken: common.siteKey,
    brokers: [{ id: 'broker-1', host: '127.0.0.1', port: 1883 }],
    store,
  },
  shim: { dataDir: 'data' },
  scenario: { fleets: [{ kind: 'simulated', count: 1 }] },
};

/** A YAML block names its schema in the info string, as in `yaml broker`. */
export function invalidYaml(text: string): string[] {
  return [...text.matchAll(FENCE)].flatMap(([, info, body]) => {
    const [language, tag = ''] = info!.trim().split(/ +/);
    if (!/^ya?ml$/i.test(language!)) return [];
    const example = parse(body!);
    if (tag === 'external') return [];
    if (tag === 'modbus') return registerMapSchema.safeParse(example).error?.issues.map(({ message }) => message) ?? [];
    if (tag !== 'settings') return configIssues(tag, example);
    return Object.entries<Config>(example).flatMap(([name, section]) =>
      ['inputs', 'tls'].includes(name)
        ? configIssues('gateway', { [name]: name === 'tls' ? { siteDir: 'node', ...section } : section })
        : configIssues(name.replace(/-\d+$/, ''), withRaft(section)),
    );
  });
}

/** Adds the Raft settings that `lattice serve` would supply (driver, listen and members) to an `agreement` section that names no driver. */
function withRaft(section: Config): Config {
  if (section['agreement'] === undefined || Object(section['agreement']).driver) return section;
  return merged(
    { agreement: { driver: 'raft', listen, members: [{ name: 'gateway-1', address: '127.0.0.1:8281' }] } },
    section,
  );
}

function configIssues(kind: string, example: Config): string[] {
  const schema = CONFIG_SCHEMAS[kind];
  if (schema === undefined)
    return [`no schema "${kind}": use ${Object.keys(MINIMAL).join(', ')}, settings or external`];
  const issues = schema.safeParse(merged(MINIMAL[kind]!, example)).error?.issues ?? [];
  return issues.map(({ path, message }) => `${[kind, ...path].join('.')}: ${message}`);
}
