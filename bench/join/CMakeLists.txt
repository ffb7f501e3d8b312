# The load of bench/hybrid's parts that read pages.
add_executable(fastpath-bench-join callers.cc changes.cc items.cc main.cc processor_time.cc saver.cc shop.cc
               ../generator/gateway_socket.cc ../generator/sdk_callers.cc ../peers/epoll.cc)
target_link_libraries(fastpath-bench-join PRIVATE fastpath_bench_parts fastpath_repository OpenSSL::SSL)
fastpath_units(fastpath-bench-join)
