/* Words an error for the console from its facts, and finds the form field that it is about. */
import { type ErrorFacts, textOf } from '../../../core/base/errors/facts.ts';

export interface FieldName {
  label: string;
  /** The request keys, flags (without dashes) and error codes that mean this field, separated by spaces. */
  name?: string | undefined;
}

const FLAG = /(?<![^\s`(])--([a-z][a-z-]+)/g;
const COUNTED: Record<string, string> = { string: 'character', array: 'item' };

function fieldFor(key: string | undefined, fields: readonly FieldName[]): FieldName | undefined {
  if (!key) return undefined;
  const named = fields.find(({ name }) => name?.split(' ').includes(key));
  return named ?? fields.find(({ label }) => [label, label.toLowerCase()].includes(key));
}

/**
 * For a text without facts, such as a remedy or a stored reason. Replaces its flags with the labels of the matching form fields, then drops
 * each clause that still has a flag or a `lattice` command, so the result may be empty.
 */
export function plainText(message: string, fields: readonly FieldName[] = []): string {
  return message
    .replace(/as in --[a-z-]+ /g, 'as in ')
    .replace(FLAG, (flag, key: string) => fieldFor(key, fields)?.label.replace(/.+/, '“$&”') ?? flag)
    .split(/(?<=\.)(?= [A-Z`])|(?=; |, or )/)
    .map((clause) =>
      clause.search(FLAG) < 0 && !/(`|: )lattice /.test(clause) ? clause : /^[;,].*\.$/.test(clause) ? '.' : '',
    )
    .join('')
    .replace(/^[.;, ]+(?:or )?(.?)/, (_all, first: string) => first.toUpperCase());
}

/** Says what is wrong with a field's value. */
function faultText(label: string, { fault, min, max, type, isInclusive }: NonNullable<ErrorFacts['values']>): string {
  const [limit, noun] = [min ?? max, COUNTED[`${type}`]];
  if (limit === undefined) return `${label}${/^must/.test(`${fault}`) ? '' : ':'} ${`${fault}`.replace(/\.*$/, '.')}`;
  const [inclusive, exclusive] = min === undefined ? ['at most', 'below'] : ['at least', 'above'];
  const bound = `${isInclusive === false ? exclusive : inclusive} ${limit}`;
  return noun ? `${label} must have ${bound} ${noun}${limit === 1 ? '' : 's'}.` : `${label} must be ${bound}.`;
}

/** An error's text, and the field that it is about, if any. */
export function explain(
  { message, code, field: label, facts }: Error & { code?: string; field?: string; facts?: ErrorFacts | undefined },
  fields: readonly FieldName[] = [],
): { field: FieldName | undefined; text: string } {
  const { fields: keys = [], values, parts } = facts ?? {};
  const first = (...all: (string | undefined)[]) => all.map((each) => fieldFor(each, fields)).find(Boolean);
  const keyed = first(...keys);
  if (keyed && values?.['fault']) return { field: keyed, text: faultText(keyed.label, values) };
  const ofCode = first(code, code?.endsWith('_EXISTS') ? 'name' : '') ?? keyed;
  const nameOf = (option: string) => `“${first(option)?.label ?? option}”`;
  const options = parts?.flatMap((part) => (typeof part === 'object' && 'option' in part ? part.option : [])) ?? [];
  // A caller may have replaced the message. A clause about an option that the form lacks is left to `plainText`, which drops it.
  if (parts && textOf(parts) === message && options.every((option) => first(option)))
    return { field: first(...options) ?? ofCode, text: textOf(parts, nameOf) };
  // An error that names no field goes to the one whose flag it mentions, or whose label is its subject.
  const flags = [...message.matchAll(FLAG)].map(([, flag]) => flag);
  const subject = message.toLowerCase().replace(/^(cannot use )?the /, '');
  const named = fields.find((each) => subject.startsWith(`${each.label.toLowerCase()} `));
  const field = first(label, ...flags) ?? ofCode ?? named;
  return { field, text: plainText(message, fields) || message.replace(FLAG, (_flag, option) => nameOf(option)) };
}
