import { expect, it } from 'vitest';
import { bodiesOf, type ImportPiece } from '../../../core/imports/bodies.ts';

async function piecesOf(...lines: string[]): Promise<(string | undefined)[][]> {
  async function* input(): AsyncGenerator<string> {
    yield* lines;
  }
  const pieces: ImportPiece[] = [];
  for await (const piece of bodiesOf(input())) pieces.push(piece);
  return pieces.map((piece) => (piece.type === 'lines' ? [piece.policy, piece.text] : [piece.text]));
}

const OTHER = '# CONTEXT-RETENTION-POLICY: 1h';

it.each([
  ['in a tag', ['pipe,size=3" v=1 1']],
  ['in an escaped name', ['a\\ "b,t=x v=1 1']],
  ['in the name of a field', ['m "v=1 1']],
  ['escaped in a text', ['m s="a\\"b" 1']],
  ['around a text with a line break', ['m s="a', '# no comment', 'b" 1']],
  ['around two texts, one with a backslash at its end', ['m s="a\\\\",u="b', 'c",v=1 1']],
])('a quote %s does not displace the following lines', async (_, lines) => {
  expect(await piecesOf(...lines, OTHER, 'm v=2 2')).toEqual([
    [undefined, lines.join('\n')],
    ['1h', 'm v=2 2'],
  ]);
});

it('omits stored consumption, but not a similar name or a text', async () => {
  const derived = ['lattice_consumption,device=a amount=1 1', 'lattice_consumption_input,device=a checksum=1 1'];
  const others = ['lattice_consumptions,device=a v=1 1', 'm s="a', ...derived, 'b" 1'];
  expect(await piecesOf(OTHER, ...derived, ...others)).toEqual([['1h', others.join('\n')]]);
});
