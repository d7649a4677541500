export { type Random, randomDigits, seededRandom, systemRandom } from './random.ts';
