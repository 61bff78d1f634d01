// The entry point of the worker thread that hashes passwords.
import { serveRequests } from '../../common/scheduling/thread-entry.ts';
import { doPasswordWork } from './bcrypt.ts';

serveRequests(doPasswordWork);
