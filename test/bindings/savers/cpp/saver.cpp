// Saves or brings back a service's data with the C++ binding. saving.py describes the arguments.
#include <wkim/backup_files.hpp>

#include <fstream>
#include <iostream>

static void report(const wkim_backup_files &files)
{
    std::cout << "result: " << files.files << " files, place " << files.left_out << "\n";
}

static void save_stream(wkim::Service &service, const std::string &path)
{
    std::ofstream file(path, std::ios::binary);
    wkim::BackupStream stream(service);
    stream.open().value();
    uint64_t offset = 0;
    for (std::string bytes; !(bytes = stream.read(offset).get().bytes).empty();) {
        file << bytes;
        offset += bytes.size();
    }
    stream.confirm().get();
}

static void with_service(const wkim::ServiceOptions &options, const std::string &action,
                         const std::string &place)
{
    wkim::Service service = wkim::Service::start(options).value();
    if (action == "backup")
        service.backup(place).get();
    else if (action == "backup-no-files")
        report(service.backup_with({ .dir = place, .files = false }).get().files);
    else if (action == "stream")
        save_stream(service, place);
    else
        report(wkim::restore_backup({ .dir = place, .node = &service }).value().files);
}

int main(int, char **argv)
try {
    const std::string action = argv[1], place = argv[3], data_dir = argv[4], files_dir = argv[5];
    const wkim::ServiceOptions options{ .config_file = argv[2] };
    const wkim::ExportOptions what{ .data_dir = data_dir, .dir = place };
    const auto missing = [](std::string_view id) { std::cout << "missing " << id << "\n"; };
    if (action == "export")
        wkim::export_bundle(what).value();
    else if (action == "export-no-files")
        report(wkim::export_bundle_with(what, { files_dir, true }).value().files);
    else if (action == "import")
        return wkim::import_bundle_for(options, { .dirs = { place } }).value().left_out > 0;
    else if (action == "check")
        report(wkim::check_backup_with(place, missing).value().files);
    else if (action == "restore")
        report(wkim::restore_backup({ place, data_dir, nullptr, files_dir }).value().files);
    else if (action == "restore-plain")
        wkim::restore(place, data_dir).value();
    else
        with_service(options, action, place);
    return 0;
} catch (const std::exception &e) {
    std::cerr << e.what() << "\n";
    return 1;
}
