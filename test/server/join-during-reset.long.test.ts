import { expect, it, onTestFinished, vi } from 'vitest';
import { rotatedKeys, updateKeys } from '../../core/site/local-mesh/index.ts';
import { readState } from '../../server/folder.ts';
import { TokenStore } from '../../server/tokens.ts';
import { startSite } from '../support/in-process/index.ts';

it('admits no node if the site key is replaced just after its token was accepted', async () => {
  const site = await startSite();
  const { dataDir } = site.node;
  const { redeem } = TokenStore.prototype;
  const spy = vi.spyOn(TokenStore.prototype, 'redeem').mockImplementationOnce(async function (
    this: TokenStore,
    ...args
  ) {
    const admitted = await redeem.apply(this, args);
    await updateKeys(dataDir, (keys) => rotatedKeys(keys, Date.now(), 0));
    return admitted;
  });
  onTestFinished(() => spy.mockRestore());
  await expect(site.addNode()).rejects.toThrow('The site key has just been replaced');
  expect((await readState(dataDir))?.nodes).toHaveLength(1);
});
