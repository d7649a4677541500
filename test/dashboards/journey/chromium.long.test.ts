import { it } from 'vitest';
import { chromium } from './drivers/chromium.ts';
import { describeJourney, firstAlarm, JOURNEY_TIMEOUT_MS } from './steps.ts';

describeJourney('Chromium', ['chromium'], () => {
  it('hears of a warm freezer within 20 taps and 5 fields', () => firstAlarm(chromium), JOURNEY_TIMEOUT_MS);
});
