import { StringDecoder } from 'node:string_decoder';

/** Splits UTF-8 at line feeds only; node:readline would also split at a carriage return or U+2028 inside a value. */
export async function* splitLines(input: AsyncIterable<Uint8Array>): AsyncGenerator<string> {
  for await (const lines of lineBatches(input)) yield* lines;
}

/** Like `splitLines`, but much faster for short lines: yields those of each chunk at once, with `suffix` appended. */
export async function* lineBatches(input: AsyncIterable<Uint8Array>, suffix = ''): AsyncGenerator<string[]> {
  const decoder = new StringDecoder();
  let rest = '';
  for await (const chunk of input) {
    const lines = decoder.write(chunk).split('\n');
    lines[0] = rest + lines[0];
    rest = lines.pop() as string;
    yield lines.map((line) => line + suffix);
  }
  rest += decoder.end();
  if (rest !== '') yield [rest + suffix];
}
