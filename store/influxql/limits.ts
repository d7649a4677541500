import type { Expr } from './ast.ts';

/** The deepest nesting of parentheses, calls and signs, which limits the parser's recursion. */
export const EXPRESSION_NESTING_MAX = 200;
/** The most operators between an expression's root and a leaf, which limits the planner's and evaluator's recursion. */
export const EXPRESSION_HEIGHT_MAX = 1_000;
export const SUBQUERY_NESTING_MAX = 20;
/** Limit on a query's total `regexSize`, because compiling blocks the store. */
export const REGEX_SIZE_MAX = 262_144;

/** Whether the tree has more than `levelsMax` levels of operators and calls. Recursion stops there. */
export function isHigher(expr: Expr, levelsMax: number): boolean {
  if (expr.type !== 'binary' && expr.type !== 'call') return false;
  const operands = expr.type === 'binary' ? [expr.left, expr.right] : expr.args;
  return levelsMax === 0 || operands.some((operand) => isHigher(operand, levelsMax - 1));
}

/** Quoted text, an escape, a character class, a counted repetition, or one character. */
const REGEX_TOKEN =
  /\\Q.*?(?:\\E|$)|\\[pPx]\{\w*\}|\\.|\[\^?\]?(?:\[:\^?\w+:\]|\\.|[^\]])*\]?|\{(\d{1,4})(?:,(\d{0,4}))?\}|./gs;

/** Constructs that are slow to compile, with their extra cost in literal characters. */
const SURCHARGES = {
  /** Groups and quantifiers: compile time is quadratic in their number. */
  operator: 64,
  /** For each `[:` in a class that starts no name such as `[:alpha:]`, RE2 searches the rest of the text. */
  unnamedClass: 1_024,
  /** When case is ignored, RE2 folds each code point of a range. */
  foldedRange: 4_096,
};
const UNNAMED_CLASS = /\[:(?!\^?\w+:\])/g;
const WIDE_RANGE = /\\[WDSPp]|\[:\^|-(?:\\x\{|\P{ASCII})/gu;

/** A regular expression's length with counted repetitions expanded, plus surcharges. */
export function regexSize(source: string): number {
  const ignoresCase = /\(\?[msU]*i/.test(source);
  const groupStarts: number[] = [];
  let size = 0;
  let operandSize = 0;
  let surcharge = 0;
  for (const [token, min, max] of source.matchAll(REGEX_TOKEN)) {
    if (min !== undefined) {
      const repeatedSize = operandSize * Math.max(1, Number(max || min));
      size += repeatedSize - operandSize;
      operandSize = repeatedSize;
    } else {
      if (token === '(') groupStarts.push(size);
      size += token.length;
      operandSize = token === ')' ? size - (groupStarts.pop() ?? 0) : token.length;
    }
    if (min !== undefined || '(*+?'.includes(token)) surcharge += SURCHARGES.operator;
    else if (token.length > 1) {
      surcharge += SURCHARGES.unnamedClass * (token.slice(1).match(UNNAMED_CLASS)?.length ?? 0);
      if (ignoresCase) surcharge += SURCHARGES.foldedRange * (token.match(WIDE_RANGE)?.length ?? 0);
    }
    if (size + surcharge > REGEX_SIZE_MAX) break;
  }
  return size + surcharge;
}
