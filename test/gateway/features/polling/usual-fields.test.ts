import { expect, test } from 'vitest';
import type { Poll } from '../../../../core/inputs/polling/index.ts';
import { UsualFields } from '../../../../gateway/features/polling/usual-fields.ts';

test.each<[Poll['values'], Poll['values'][], boolean[]]>([
  [{}, [{ power: 1, status: 0 }, { status: 5, error: 'busy' }, { power: null }], [true, false, true]],
  [{}, [{ code: 503, message: 'starting' }, { power: 1 }, { code: 503 }], [true, true, false]],
  [{}, [{ busy: true, retry: 5 }, { power: 1, ready: true }, { ready: false }], [true, true, false]],
  [{}, [{ power: 1 }, { power: 1, energy: 2 }, { energy: 2 }], [true, true, true]],
  [{ power: null }, [{ login: true }, { login: true }, { power: 1 }], [false, false, true]],
])('after %j, accepts of %j: %j', (known, responses, accepted) => {
  const usual = new UsualFields(known);
  expect(responses.map((values) => !usual.faultOf({ values, errors: [], payload: Buffer.of() }))).toEqual(accepted);
});
