# The load of bench/contention. Its ledger is in fastpath_bench_parts, where tests reach it.
add_executable(fastpath-bench-contention client_target.cc fastpath_shop.cc main.cc postgres_shop.cc sdk_target.cc
               recorder.cc ../generator/gateway_socket.cc ../generator/sdk_callers.cc ../peers/epoll.cc ../peers/postgres.cc)
target_link_libraries(fastpath-bench-contention PRIVATE fastpath_bench_parts fastpath_client PkgConfig::libpq OpenSSL::SSL)
fastpath_above_model(fastpath-bench-contention)
