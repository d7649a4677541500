import { expect, it } from 'vitest';
import { withLiveTypes } from '../../../../cli/commands/store/import-sources.ts';

it('gives readings the types that gateways write, and leaves other measurements alone', () => {
  const others = 'm v=1i,s="x" 1\nreading,device=a v=1.5,seq=7i,tq="sync",s_text="x" 1\n';
  expect(withLiveTypes(`${others}reading,device=a\\ b,n=1i v\\ 1=-5i,s="a \\"b,\nc=1i",on=T,off=false 2`)).toBe(
    `${others}reading,device=a\\ b,n=1i v\\ 1=-5,s_text="a \\"b,\nc=1i",on=1,off=0 2`,
  );
});
