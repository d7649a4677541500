import { spend } from '../../../protocol/index.ts';
import { extract, type Literal, type Step } from './extract.ts';

/*
 * Recognizes the common forms of `value_template` (https://www.home-assistant.io/docs/configuration/templating/). A template is
 * never run: it is reduced to a list of steps that lead from the payload to one value, and anything else is unsupported.
 * Defaults and `else` branches for a missing value are dropped, because they are not measurements.
 */

/** A parsed subexpression: a constant, a list or dictionary of them, a value from the payload, or a test that such values are present. */
interface Term {
  constant?: Literal;
  keys?: Literal[];
  /** A dictionary's values, in the order of `keys`. */
  values?: Literal[];
  steps?: Step[];
  present?: Step[][];
}

/** Defined by a `{% set %}` at the start of the template. */
type Variable = { name: string; term: Term } | undefined;

/** The longest template. It is generous, because Z-Wave JS UI lists every state of a sensor in its template. */
const LENGTH_MAX = 8_192;
const DEPTH_MAX = 32;
const TOKEN = /\d+(?:\.\d+)?|\w+|'[^'\\]*'|"[^"\\]*"|[=!<>]=|\S/g;
const OUTPUT = /^\{\{-?([^\0]*?)-?\}\}$/;
const SET = /^\s*\{%-?\s*set\s+(\w+)\s*=([^%]*?)-?%\}/;
/** Limits how often a template may use its variable, since each use copies the variable's expression. */
const VARIABLE_USES_MAX = 4;
const TAG = /\{%-?([^%]*?)-?%\}/;
/** Matches references to an entity's last state, which templates use as a default. */
const LAST_STATE = /\bthis\.state\b|\bstates\([^()]*\)/g;
const KEYWORDS = new Map<string, Literal>(Object.entries({ true: true, false: false, none: null }));
const COMPARISONS = ['==', '!=', '<', '>', '<=', '>='];

/** Undefined if the template is unsupported. */
export function parseTemplate(template: string): Step[] | undefined {
  if (template.length > LENGTH_MAX) return undefined;
  try {
    const [set = '', name, value = ''] = SET.exec(template) ?? [];
    const variable = name === undefined ? undefined : { name, term: expression(value) };
    const parts = template
      .slice(set.length)
      .replace(LAST_STATE, 'none')
      .split(TAG)
      .map((part) => part.trim());
    if (parts.length === 1) return body(parts[0], variable).steps;
    const [before, condition = '', then, ...rest] = parts;
    const hasElse = rest[0] === 'else';
    if (before !== '' || !/^if\b/.test(condition) || rest.slice(hasElse ? 2 : 0).join() !== 'endif,') return undefined;
    const otherwise = hasElse ? body(rest[1], variable) : undefined;
    return choice(expression(condition.slice(2), variable), body(then, variable), otherwise).steps;
  } catch (error) {
    if (error instanceof SyntaxError) return undefined;
    throw error;
  }
}

function unsupported(): never {
  throw new SyntaxError('unsupported template');
}

function body(text = '', variable?: Variable): Term {
  const inner = OUTPUT.exec(text)?.[1];
  if (inner !== undefined) return expression(inner, variable);
  return text.includes('{') ? unsupported() : { constant: text };
}

function followedBy({ steps }: Term, ...step: Step): Term {
  spend(((steps?.length ?? 0) + step.length) / 4, 'templates');
  return { steps: [...(steps ?? unsupported()), step] };
}

function constantOf({ constant }: Term): Literal {
  return constant === undefined ? unsupported() : constant;
}

/** Whether the terms are those of `map[key] if key in map`. */
function guardsLookup(condition: Term, { steps = [] }: Term): boolean {
  const [operation, , , ...entries] = steps.at(-1) ?? [];
  const guard = [...steps.slice(0, -1), ['in', ...entries.filter((_, at) => at % 2 === 0)]];
  return operation === 'lookup' && JSON.stringify(condition.steps) === JSON.stringify(guard);
}

function choice(condition: Term, then: Term, otherwise: Term = { constant: null }): Term {
  if (guardsLookup(condition, then)) return withDefault(then, otherwise);
  const fallback = constantOf(otherwise);
  if (condition.present === undefined || (condition.steps && then.constant !== undefined))
    return followedBy(condition, 'choose', constantOf(then), fallback);
  // Drop a presence test if it only checks the path to the value itself; any other test is unsupported.
  const isImplied = (steps: Step[]): boolean =>
    JSON.stringify(steps) === JSON.stringify(then.steps?.slice(0, steps.length));
  return condition.present.every(isImplied) ? then : unsupported();
}

/** Applies a format of one decimal number, such as `%0.2f`, `%d` or `{:.1f}`. */
function formatted({ constant }: Term, term: Term): Term {
  const [, digits = 6, type] = /^(?:%|\{0?:)\d*(?:\.(\d))?([fdi])\}?$/.exec(String(constant)) ?? unsupported();
  return type === 'f' ? followedBy(term, 'round', Number(digits)) : followedBy(term, 'int');
}

function arithmetic(left: Term, operator: string, right: Term): Term {
  if (operator === '%') return formatted(left, right);
  const isSwapped = left.steps === undefined;
  const operand = constantOf(isSwapped ? left : right);
  if (typeof operand !== 'number' || !Number.isFinite(operand)) unsupported();
  if (isSwapped && typeof right.constant === 'number')
    return { constant: extract([['value_json'], [operator, right.constant]], '', operand) as number };
  if (isSwapped && operator === '/') unsupported();
  if (!isSwapped) return followedBy(left, operator, operand);
  return operator === '-' ? followedBy(followedBy(right, '*', -1), '+', operand) : followedBy(right, operator, operand);
}

/** `item in container`, where one side is constant. */
function membership(item: Term, container: Term): Term {
  if (container.keys !== undefined) return followedBy(item, 'in', ...container.keys);
  const key = constantOf(item);
  return { ...followedBy(container, 'has', key), present: [followedBy(container, 'at', key).steps as Step[]] };
}

function indexed(term: Term, key: Term): Term {
  const { keys, values } = term;
  if (keys === undefined) return followedBy(term, 'at', constantOf(key));
  const entries = keys.flatMap((each, at) => (values ? [each, values[at] as Literal] : [at, each]));
  return followedBy(key, 'lookup', 'none', null, ...entries);
}

/** Applies a default only to a dictionary lookup, for unlisted keys. Elsewhere it would invent a value that the device never sent. */
function withDefault({ steps = unsupported() }: Term, fallback: Term = { constant: null }): Term {
  const [key, [operation, , , ...entries]] = [steps.slice(0, -1), steps.at(-1) as Step];
  const isKey = operation === 'lookup' && JSON.stringify(fallback.steps) === JSON.stringify(key);
  const constant = isKey ? null : constantOf(fallback);
  if (operation !== 'lookup') return { steps };
  return followedBy({ steps: key }, operation, isKey ? 'key' : 'constant', constant, ...entries);
}

/** `term.name`, or the call `term.name()`. */
function attribute(term: Term, name: string, isCall: boolean): Term {
  if (!isCall) return followedBy(term, 'at', /^\w+$/.test(name) ? name : unsupported());
  if (name === 'keys' && term.keys !== undefined) return { keys: term.keys };
  if (name === 'strip') return followedBy(term, 'trim');
  return name === 'lower' || name === 'upper' ? followedBy(term, name) : unsupported();
}

function filtered(term: Term, name: string, operands: Literal[]): Term {
  const [first = 0] = operands;
  if (['default', 'd', 'is_defined'].includes(name)) return term.steps ? term : unsupported();
  if (operands.length > 1) unsupported();
  if (name === 'multiply') return arithmetic(filtered(term, 'float', []), '*', { constant: first });
  if (name === 'round' && !/^\d$/.test(JSON.stringify(first))) unsupported();
  // Ignore a numeric filter on an integer constant: in `x / 10 | round(1)`, Jinja applies it to the 10.
  if (Number.isInteger(term.constant) && ['float', 'int', 'round'].includes(name)) return term;
  if (name === 'round' && term.constant === Number(Number(term.constant).toFixed(Number(first)))) return term;
  if (name === 'round') return followedBy(term, name, first);
  return ['float', 'int', 'abs', 'lower', 'upper', 'string', 'trim'].includes(name)
    ? followedBy(term, name)
    : unsupported();
}

/** Recursive descent, with Jinja's precedence. */
function expression(text: string, variable?: Variable): Term {
  const tokens: string[] = text.match(TOKEN) ?? [];
  if (tokens.filter((token) => token === variable?.name).length > VARIABLE_USES_MAX) unsupported();
  const next = (): string => tokens.shift() ?? unsupported();
  const accept = (...words: string[]): boolean =>
    words.every((word, at) => tokens[at] === word) && tokens.splice(0, words.length).length > 0;
  const closedBy = <T>(result: T, bracket: string): T => (accept(bracket) ? result : unsupported());

  let depth = 0;

  function conditional(): Term {
    if (++depth > DEPTH_MAX) unsupported();
    const then = conjunction();
    const term = accept('if') ? choice(conjunction(), then, accept('else') ? conditional() : undefined) : then;
    depth--;
    return term;
  }

  function conjunction(): Term {
    const left = comparison();
    if (!accept('and')) return left;
    return { present: [...(left.present ?? unsupported()), ...(conjunction().present ?? unsupported())] };
  }

  function comparison(): Term {
    if (accept('not')) return followedBy(comparison(), 'choose', false, true);
    const left = sum();
    if (accept('is', 'defined') || accept('is', 'not', 'none') || accept('is', 'not', 'None'))
      return { present: [left.steps ?? unsupported()] };
    if (accept('in')) return membership(left, sum());
    if (accept('not', 'in')) return followedBy(membership(left, sum()), 'choose', false, true);
    return COMPARISONS.includes(tokens[0] ?? '') ? followedBy(left, next(), constantOf(sum())) : left;
  }

  function binary(operators: string[], operand: () => Term): Term {
    let term = operand();
    while (operators.includes(tokens[0] ?? '')) term = arithmetic(term, next(), operand());
    return term;
  }
  const sum = (): Term => binary(['+', '-'], () => binary(['*', '/', '%'], postfix));

  /** Parses a call's constant arguments, skipping `default=`. */
  function operands(): Literal[] {
    const list: Literal[] = [];
    while (!accept(')')) {
      if (accept('default', '=')) constantOf(primary());
      else list.push(constantOf(primary()));
      accept(',');
    }
    return list;
  }

  /** Parses the items of a list, a dictionary or a call, up to its closing bracket. */
  function items<T>(bracket: string, item: () => T): T[] {
    const list: T[] = [];
    for (; !accept(bracket); accept(',')) list.push(item());
    return list;
  }
  const literal = (): Literal => constantOf(conditional());

  function postfix(): Term {
    for (let term = primary(); ;) {
      if (accept('.', 'get', '(')) {
        const [key = unsupported(), fallback] = items(')', conditional);
        term = withDefault(indexed(term, key), fallback);
      } else if (accept('|', 'default', '(') || accept('|', 'd', '('))
        term = withDefault(term, items(')', conditional)[0]);
      else if (accept('|', 'format', '(') || accept('.', 'format', '('))
        term = formatted(term, closedBy(conditional(), ')'));
      else if (accept('.', 'split', '(')) term = followedBy(term, 'split', closedBy(constantOf(primary()), ')'));
      else if (accept('.')) term = attribute(term, next(), accept('(', ')'));
      else if (accept('[')) term = indexed(term, closedBy(conditional(), ']'));
      else if (accept('|')) term = filtered(term, next(), accept('(') ? operands() : []);
      else return term;
    }
  }

  function primary(): Term {
    if (accept('{', '}')) return { constant: null };
    if (accept('[')) return { keys: items(']', literal) };
    if (accept('{')) {
      const entries = items('}', () => [closedBy(literal(), ':'), literal()] as const);
      return { keys: entries.map(([key]) => key), values: entries.map(([, value]) => value) };
    }
    if (!accept('(')) return atom(next());
    const first = conditional();
    return accept(',') ? { keys: [constantOf(first), ...items(')', literal)] } : closedBy(first, ')');
  }

  function atom(token: string): Term {
    if (token === variable?.name) return variable.term;
    if (token === 'value' || token === 'value_json') return { steps: [[token]] };
    if (/^(?:float|int)$/.test(token) && accept('('))
      return filtered(conditional(), token, accept(',') ? operands() : closedBy([], ')'));
    if (/^['"]./s.test(token)) return { constant: token.slice(1, -1) };
    const number = token === '-' ? -Number(next()) : Number(token);
    return {
      constant: Number.isFinite(number)
        ? number
        : constantOf({ constant: KEYWORDS.get(token.toLowerCase()) as Literal }),
    };
  }

  const term = conditional();
  return tokens.length === 0 ? term : unsupported();
}
