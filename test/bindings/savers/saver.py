"""Saves or brings back a service's data with the Python binding.  saving.py describes the arguments."""
import pathlib
import sys

import wkim
from wkim.sync import Service


def act(action: str, config: str, place: str, data_dir: str, files_dir: str) -> wkim.BackupFiles | None:
    service = Service(config, env=False)
    if action.startswith("export"):
        return service.export_bundle(place, files=action == "export").files
    if action == "import":
        assert service.import_bundle(place).left_out == 0
        return None
    if action == "check":
        return wkim.check_backup(place, on_missing=lambda file_id: print("missing", file_id)).files
    if action in ("restore", "restore-plain"):
        return wkim.restore(place, data_dir, files_dir=files_dir if action == "restore" else None).files
    with service:
        if action == "restore-online":
            return wkim.restore_online(place, service.address("httpAddr"), token="manager", files_dir=files_dir).files
        if action == "stream":
            pathlib.Path(place).write_bytes(b"".join(service.backup_stream()))
            return None
        return (service.backup(place) if action == "backup" else service.backup(place, files=False)).files


if __name__ == "__main__":
    if files := act(*sys.argv[1:]):
        print(f"result: {files.files} files, place {files.left_out}")
