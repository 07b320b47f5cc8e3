import { backendContract } from '../../../../test/support/storage/backend-contract.ts';
import { MemoryBackend } from '../../../../test/support/storage/memory-backend.ts';

backendContract('memory', async () => new MemoryBackend());
