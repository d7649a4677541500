import { flushCompileCache } from 'node:module';
import { beforeAll } from 'vitest';

// Node.js writes its compile cache on a normal exit, but Vitest kills its workers. Each would then strip and compile every module again.
beforeAll(() => flushCompileCache());
