import { LatticeError } from '../../base/errors/index.ts';

export interface Token {
  kind: 'word' | 'quoted' | 'number' | 'duration' | 'sign' | 'end';
  text: string;
  /** 1-based position of the first character. */
  at: number;
}

const TEXT_MAX = 1_000;
const TOKEN =
  /\s*(?:(?<duration>\d+(?:ms|[smhd])(?![\w./-]))|(?<number>\d+(?:\.\d+)?(?![\w./-]))|(?<word>[\p{L}\w.-][\p{L}\p{M}\w./-]*)|(?<quoted>"[^"]+")|(?<sign>!=|[(),=*]))/uy;

/** Throws QUERY_INVALID with the position. */
export function tokensOf(text: string): Token[] {
  if (text.length > TEXT_MAX)
    throw new LatticeError('QUERY_INVALID', `The query is longer than ${TEXT_MAX} characters.`);
  const tokens: Token[] = [];
  const end = text.trimEnd().length;
  let at = 0;
  while (at < end) {
    TOKEN.lastIndex = at;
    const match = TOKEN.exec(text);
    if (match === null) {
      const wrong = at + (text.slice(at).match(/^\s*/)?.[0].length ?? 0);
      throw new LatticeError('QUERY_INVALID', `At character ${wrong + 1}: unexpected "${text[wrong]}".`);
    }
    const [kind, found] = Object.entries(match.groups ?? {}).find(([, value]) => value !== undefined) as [
      Token['kind'],
      string,
    ];
    at = TOKEN.lastIndex;
    tokens.push({ kind, text: found, at: at - found.length + 1 });
  }
  return [...tokens, { kind: 'end', text: '', at: end + 1 }];
}
