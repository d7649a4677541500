import { Readable } from 'node:stream';
import { expect, it } from 'vitest';
import { pointLines, withLiveTypes } from '../../../core/imports/sources.ts';
import { read } from '../inputs/data-files/read.ts';

it('gives readings the types that gateways write, and leaves other measurements alone', () => {
  const others = 'm v=1i,s="x" 1\nreading,device=a v=1.5,seq=7i,tq="sync",s_text="x" 1\n';
  expect(withLiveTypes(`${others}reading,device=a\\ b,n=1i v\\ 1=-5i,s="a \\"b,\nc=1i",on=T,off=false 2`)).toBe(
    `${others}reading,device=a\\ b,n=1i v\\ 1=-5,s_text="a \\"b,\nc=1i",on=1,off=0 2`,
  );
});

it.each([
  ['overlapping downloads once', '1,5 2,6 3,7 2,6 3,7 4,8', '5@1+0 6@2+0 7@3+0 8@4+0'],
  ['equal neighbours', '1,5 1,5 2,6', '5@1+0 5@1+1 6@2+0'],
  ['another value for an earlier time', '1,5 2,6 1,7', '5@1+0 6@2+0 7@1+1'],
])('stores %s', async (_, cells, expected) => {
  const { rows, report } = await read(`time,device,v\n${cells.replace(/(\d),(\d) ?/g, '179000000$1,a,$2\n')}`);
  const [lines] = await Readable.from(
    pointLines(Readable.from([rows]), { site: 's', report, devices: new Set() }),
  ).toArray();
  expect(lines.join(' ').replace(/\S+ v=(\d) 179000000(\d)0{8}(\d)/g, '$1@$2+$3')).toBe(expected);
});
