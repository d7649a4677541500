import { expect, it } from 'vitest';
import { VirtualClock } from '../../../core/base/time/index.ts';
import { SettingsFeed } from '../../../dashboards/console/feed/settings.ts';

it('reads once a second, and replaces known settings only with current ones', async () => {
  const clock = new VirtualClock();
  const states = ['unloaded', 'saved', 'current', 'saved', 'down', 'unloaded', 'current'];
  let reads = 0;
  const read = async () => {
    const state = states[reads++];
    if (state === 'down') throw new Error(state);
    return { state, settings: reads } as never;
  };
  const feed = new SettingsFeed({ read }, clock);
  for (const expected of [undefined, 2, 3, 3, 3, 3, 7]) {
    await Promise.all([feed.refresh(), feed.refresh()]);
    await feed.refresh();
    expect(feed.current).toBe(expected);
    clock.advance(1_000);
  }
});
