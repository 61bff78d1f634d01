// The only two reasons for which today's code may differ from an earlier release.
import fs from 'node:fs';
import path from 'node:path';
import { repository } from '../../support/cluster.ts';

export type Excuse =
  /** The release gave a wrong result, as the test with this title shows. */
  | { readonly corrects: string; readonly file: string; readonly test: string }
  /** The manual states the difference as a limit, in these words. */
  | { readonly file: string; readonly limit: string };

/** Returns the excuses whose file lacks the test or the words that they name. */
export function unfounded(excuses: readonly Excuse[]): Excuse[] {
  return excuses.filter((excuse) => {
    const text = fs.readFileSync(path.join(repository, excuse.file), 'utf8').replaceAll(/\s+/g, ' ');
    return !text.includes('test' in excuse ? excuse.test : excuse.limit);
  });
}
