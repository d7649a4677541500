import {
  aclFilterFault,
  filtersOverlap,
  type Grants,
  mergeGrants,
  parseMosquittoHash,
} from '../../../core/auth/index.ts';
import { LatticeError } from '../../../core/base/errors/index.ts';
import { filterCovers } from '../../../core/protocol/index.ts';

/* The `password_file` and `acl_file` formats of mosquitto.conf(5). Errors never quote a line, which may hold a password. */

export interface MosquittoAcl {
  /** `topic` lines before the first `user` line. */
  anonymous: Grants;
  users: Map<string, Grants>;
  /** `pattern` lines, which apply to every client regardless of their position. */
  patterns: Grants;
  warnings: string[];
}

const LISTS = new Map<string, (keyof Grants)[]>([
  ['read', ['subscribe']],
  ['write', ['publish']],
  ['readwrite', ['publish', 'subscribe']],
  ['deny', ['deny']],
]);

function* linesOf(text: string, file: string): Generator<{ line: string; place: string }> {
  for (const [index, raw] of text.split('\n').entries()) {
    const [line, place] = [raw.trim(), `${file}, line ${index + 1}`];
    if (line === '' || line.startsWith('#')) continue;
    if (/[\0\ufffd]/.test(line)) throw invalid(place, 'the text is not UTF-8');
    yield { line, place };
  }
}

function invalid(place: string, reason: string): LatticeError {
  return new LatticeError('CONFIG_INVALID', `${place}: ${reason}. Nothing was imported.`);
}

/** Password hashes by username. Throws CONFIG_INVALID. */
export function parsePasswordFile(text: string, file: string): Map<string, string> {
  const hashes = new Map<string, string>();
  for (const { line, place } of linesOf(text, file)) {
    const [username, hash] = line.split(':').map((part) => part.trim());
    if (!username || !hash) throw invalid(place, 'expected USERNAME:HASH');
    if (!/^(?!\$)\P{Cc}{1,128}$/u.test(username)) {
      throw invalid(place, 'a username has at most 128 characters, no control characters and no leading $');
    }
    if (hashes.has(username)) throw invalid(place, `the user ${username} appears twice`);
    if (!hash.startsWith('$')) {
      // Suggests `mosquitto_passwd -U` only if no entry is hashed, since it would hash existing hashes again. The entry is not
      // imported: Mosquitto refuses that login, and `*` may be a deliberate lock.
      const advice = /\$(6|7|argon2id)\$/.test(text)
        ? `others are, so set only this one, with \`mosquitto_passwd ${file} ${username}\`, or delete the line`
        : 'convert a plain-text file with `mosquitto_passwd -U`';
      throw invalid(place, `the password is not hashed; ${advice}`);
    }
    if (parseMosquittoHash(hash) === undefined) throw invalid(place, 'not a supported $6$, $7$ or $argon2id$ hash');
    hashes.set(username, hash);
  }
  if (hashes.size === 0) throw invalid(file, 'the file has no users');
  return hashes;
}

export function parseAclFile(text: string, file: string): MosquittoAcl {
  const acl: MosquittoAcl = { anonymous: mergeGrants(), users: new Map(), patterns: mergeGrants(), warnings: [] };
  let section = acl.anonymous;
  for (const { line, place } of linesOf(text, file)) {
    const [, keyword, rest] = /^(user|topic|pattern)\s+(.+)$/.exec(line) ?? [];
    if (rest === undefined)
      throw invalid(place, 'expected `user NAME`, `topic [ACCESS] FILTER` or `pattern [ACCESS] FILTER`');
    if (keyword === 'user') {
      section = acl.users.getOrInsertComputed(rest, () => mergeGrants());
      continue;
    }
    // A no-break or invisible space would become part of the topic, and so turn a `deny` into a grant or make it miss its topic.
    if (/^(?:read|write|readwrite|deny)[ \t]*(?![ \t])[\s\p{Cf}]/u.test(rest))
      throw invalid(place, 'a no-break or invisible space follows the access; replace it with an ordinary space');
    const [, access = 'readwrite', filter = rest] = /^([^ \t]+)[ \t]+(.+)$/.exec(rest) ?? [];
    const lists = LISTS.get(access);
    if (lists === undefined) throw invalid(place, 'the access must be read, write, readwrite or deny');
    if (filter.startsWith('$share/')) {
      acl.warnings.push(`${place} was skipped: a shared subscription needs only read access to its topics.`);
      continue;
    }
    const fault = aclFilterFault(filter);
    if (fault !== undefined) throw invalid(place, `the filter ${fault}`);
    if (keyword === 'topic' && /%[uc]/.test(filter)) {
      acl.warnings.push(`${place} was skipped: Mosquitto substitutes %u and %c only in \`pattern\` lines.`);
      continue;
    }
    if (/^["'“‘].*["'”’]$/.test(filter)) acl.warnings.push(`${place}: the quotes count as part of the topic.`);
    for (const list of lists) (keyword === 'topic' ? section : acl.patterns)[list].push(filter);
  }
  return acl;
}

/**
 * Combines a user's own lines with the patterns. Mosquitto lets the user's lines override a `pattern deny`, whereas a deny always
 * wins here. So a deny that has no effect there is omitted, and one that is partly overridden is kept and returned as `stricter`.
 */
export function combine(own: Grants, patterns: Grants): { grants: Grants; stricter: string[] } {
  const widen = (pattern: string): string =>
    pattern
      .split('/')
      .map((level) => (/%[uc]/.test(level) ? '+' : level))
      .join('/');
  const overlaps = (filters: string[], denied: string): boolean =>
    filters.some((filter) => filtersOverlap(widen(filter), widen(denied)));
  const deny = patterns.deny.filter((denied) =>
    (['publish', 'subscribe'] as const).some(
      (list) => overlaps(patterns[list], denied) && !own[list].some((filter) => filterCovers(filter, widen(denied))),
    ),
  );
  const stricter = deny.filter((denied) => overlaps([...own.publish, ...own.subscribe], denied));
  return { grants: mergeGrants(own, { ...patterns, deny }), stricter };
}
