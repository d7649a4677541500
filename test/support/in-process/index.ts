export { TestClock } from './clock.ts';
export { TestCommand } from './command.ts';
export { TestNode } from './node.ts';
export { startSite, TestSite } from './site.ts';
